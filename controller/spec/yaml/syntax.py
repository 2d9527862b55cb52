"""Parse YAML text to nodes with positions, in one pass over the parser's events.

Limits are checked for each event before a node is built, so that deep nesting and alias bombs cost
neither memory nor time. (libyaml's own composer overflows the C stack at about 30,000 ``[``.)
PyYAML creates no objects. What specs do not need is rejected: anchors, aliases, tags, merge keys,
duplicate keys, and keys that are not strings.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

import yaml

from controller.spec.diagnostic import Span
from controller.spec.error_codes import Code
from controller.spec.yaml.look_alikes import look_alike_near, quotes_in_value
from controller.spec.yaml.nodes import MappingNode, Node, ScalarNode, SequenceNode
from controller.spec.yaml.scalars import resolve
from controller.spec.yaml.source import Problem
from controller.spec.yaml.text import INVISIBLE, character_name, join_surrogates, split_lines

if TYPE_CHECKING:
    from collections.abc import Sequence

MAX_DEPTH = 32
MAX_EVENTS = 20_000
MAX_DOCUMENTS = 64

_REMEDIES: Sequence[tuple[str, str]] = (
    ("mapping values are not allowed", "quote values that contain `: `, or check the indentation"),
    ("did not find expected key", "check the indentation of this line and the one before it"),
    ("expected <block end>", "check the indentation of this line and the one before it"),
    ("did not find expected '-' indicator", "start each list entry with `- `"),
    (
        "did not find expected ',' or",
        "close the bracket or brace, or add a comma between the entries",
    ),
    ("expected ',' or", "close the bracket or brace, or add a comma between the entries"),
    ("<document start>", "remove it, or add a line with `---` before the next document"),
    ("found unexpected end of stream", "add the closing quote"),
    ("while scanning a quoted scalar", "add the closing quote"),
    ("could not find expected ':'", "add a colon and a space after the key"),
    ("found unknown escape character", "use single quotes, or double the backslash"),
    ("cannot start any token", "quote the value"),
)


@dataclass(slots=True)
class Document:
    """One YAML document.

    ``complete`` is False if parsing stopped inside the document; ``root`` has the part before.
    ``valid`` is False if anything in the document was rejected. ``has_nulls``: some values are empty.
    """

    root: Node | None
    line: int
    complete: bool = True
    valid: bool = True
    has_nulls: bool = False


@dataclass(slots=True)
class Composed:
    """The documents of a text, and the problems found in it.

    ``ended_early``: the rest of the text could not be parsed and may contain more documents.
    """

    documents: list[Document] = field(default_factory=list)
    problems: list[Problem] = field(default_factory=list)
    ended_early: bool = False


class _InvalidDocumentError(Exception):
    """Skip the rest of the document."""

    def __init__(self, problem: Problem) -> None:
        super().__init__(problem.message)
        self.problem = problem


class _StopParsingError(_InvalidDocumentError):
    """Skip the rest of the text."""


def best_loader() -> type:
    """Return libyaml's loader, or the Python one if PyYAML was built without libyaml."""
    return getattr(yaml, "CSafeLoader", yaml.SafeLoader)


def compose(text: str, *, loader: type | None = None, max_events: int = MAX_EVENTS) -> Composed:
    """Parse all documents of ``text``. Never raises, whatever the text."""
    composer = _Composer()
    try:
        for number, event in enumerate(yaml.parse(text, Loader=loader or best_loader())):
            if number >= max_events:
                raise _too_many_events(event, max_events)
            composer.handle(event)
    except _StopParsingError as stop:
        composer.stop(stop.problem)
    except yaml.YAMLError as error:
        joined = join_surrogates(text)
        if joined != text:
            return compose(joined, loader=loader, max_events=max_events)
        composer.syntax_error(explain(error, text))
    return composer.composed


def _too_many_events(event: yaml.Event, most: int) -> _StopParsingError:
    return _StopParsingError(
        Problem(
            Code.TOO_MANY_EVENTS,
            f"the file has more than {most:,} YAML events",
            _span(event),
            help="put each fleet into a separate file",
        )
    )


def _span(event: yaml.Event) -> Span:
    start, end = event.start_mark, event.end_mark
    if start is None or end is None:  # allowed by the types, but neither parser does this
        return Span(1, 1, 2)
    line, column = start.line + 1, start.column + 1
    past = end.column + 1
    # As ``Span(...)``, without a call of its constructor for each key and value.
    return tuple.__new__(
        Span, (line, column, past if past > column and end.line < line else column + 1)
    )


class _Composer:
    """Builds nodes from events. It uses a stack instead of recursion, so that nesting can be limited."""

    def __init__(self) -> None:
        self.composed = Composed()
        self._stack: list[MappingNode | SequenceNode] = []
        self._keys: list[tuple[str, Span] | None] = []
        self._document: Document | None = None
        self._last_open: Document | None = None
        self._skipped_depth = 0

    def handle(self, event: yaml.Event) -> None:
        """Process one event."""
        skipped = self._document is not None and not self._document.complete
        if skipped and not isinstance(event, yaml.DocumentEndEvent):
            self._skip(event)
            return
        try:
            if isinstance(event, yaml.ScalarEvent):
                self._scalar(event)
            else:
                self._structure(event)
        except _StopParsingError:
            raise
        except _InvalidDocumentError as error:
            self._mark_incomplete(error.problem)

    def _skip(self, event: yaml.Event) -> None:
        if isinstance(event, yaml.CollectionStartEvent):
            self._skipped_depth += 1
        elif isinstance(event, yaml.CollectionEndEvent):
            self._skipped_depth -= 1
        if self._skipped_depth > MAX_DEPTH:
            raise _StopParsingError(_too_deep(_span(event)))

    def _structure(self, event: yaml.Event) -> None:
        if isinstance(event, yaml.MappingStartEvent):
            self._open(event, MappingNode(_span(event)))
        elif isinstance(event, yaml.SequenceStartEvent):
            self._open(event, SequenceNode(_span(event)))
        elif isinstance(event, yaml.CollectionEndEvent):
            self._stack.pop()
            self._keys.pop()
        elif isinstance(event, yaml.AliasEvent):
            raise _InvalidDocumentError(_anchor_problem(_span(event), f"alias `*{event.anchor}`"))
        elif isinstance(event, yaml.DocumentStartEvent):
            self._start_document(event)
        elif isinstance(event, yaml.DocumentEndEvent):
            self._end_document(event)

    def syntax_error(self, problem: Problem) -> None:
        """Report a syntax error in the current document, or in the previous one if no marker has ended it.

        ``{kind: Fleet, ...} ]`` is a single document with an extra bracket, not a valid fleet and
        something else.
        """
        if self._document is None:
            self._document = self._last_open
        self.stop(problem)

    def stop(self, problem: Problem) -> None:
        """Stop parsing. Finished documents are kept, the current one is marked as incomplete."""
        self.composed.ended_early = True
        if self._document is None:
            self._document = Document(None, max(problem.span.line, 1))
            self.composed.documents.append(self._document)
        self._mark_incomplete(problem)

    def _mark_incomplete(self, problem: Problem) -> None:
        if self._document is None or self._document.complete:
            self.composed.problems.append(problem)
        if self._document is not None:
            self._document.complete = self._document.valid = False

    def _start_document(self, event: yaml.DocumentStartEvent) -> None:
        if len(self.composed.documents) >= MAX_DOCUMENTS:
            raise _StopParsingError(
                Problem(
                    Code.TOO_MANY_DOCUMENTS,
                    f"the file has more than {MAX_DOCUMENTS} documents",
                    _span(event),
                    help="move some of the fleets to another file",
                )
            )
        self._document, self._last_open = Document(None, _span(event).line), None
        self.composed.documents.append(self._document)

    def _end_document(self, event: yaml.DocumentEndEvent) -> None:
        self._last_open = None if event.explicit else self._document
        self._document = None
        self._stack.clear()
        self._keys.clear()
        self._skipped_depth = 0

    def _open(self, event: yaml.CollectionStartEvent, node: MappingNode | SequenceNode) -> None:
        if len(self._stack) >= MAX_DEPTH:
            raise _StopParsingError(_too_deep(_span(event)))
        if event.anchor is not None or event.tag is not None:
            raise _InvalidDocumentError(_unsupported(event))
        self._add(node)
        self._stack.append(node)
        self._keys.append(None)

    def _scalar(self, event: yaml.ScalarEvent) -> None:
        if event.anchor is not None or event.tag is not None:
            raise _InvalidDocumentError(_unsupported(event))
        span = _span(event)
        plain = not event.style
        text: str = event.value
        value = resolve(text) if plain else text
        if isinstance(value, Problem):
            self._report(value, span)
            value = text
        elif value is None and self._document is not None:
            self._document.has_nulls = True
        elif not plain:
            self._check_escapes(text, span)
        elif not text.isascii() and (warning := quotes_in_value(text, span)):
            self.composed.problems.append(warning)
        self._add(ScalarNode(value, text, plain, span))

    def _add(self, node: Node) -> None:
        if not self._stack:
            if self._document is not None:
                self._document.root = node
            return
        parent = self._stack[-1]
        if isinstance(parent, SequenceNode):
            parent.items.append(node)
            return
        key = self._keys[-1]
        if key is None:
            self._keys[-1] = self._read_key(parent, node)
            return
        name, span = key
        self._keys[-1] = None
        if name not in parent.entries:
            parent.entries[name] = node
            parent.keys[name] = span

    def _read_key(self, parent: MappingNode, node: Node) -> tuple[str, Span]:
        if not isinstance(node, ScalarNode):
            raise _InvalidDocumentError(_at(_COLLECTION_KEY, node.span))
        if not isinstance(node.value, str):
            self._report(_key_problem(node), node.span)
            return (node.text, node.span)
        if node.plain and node.text == "<<":
            raise _InvalidDocumentError(_merge_problem(node.span))
        first = parent.keys.get(node.value)
        if first is not None:
            problem = Problem(
                Code.DUPLICATE_KEY,
                f"duplicate key `{node.value}`",
                label="duplicate",
                help="remove one of them",
                notes=(f"first defined at line {first.line}, column {first.column}",),
            )
            self._report(problem, node.span)
        return (node.value, node.span)

    def _report(self, problem: Problem, span: Span) -> None:
        self.composed.problems.append(_at(problem, span))
        if self._document is not None:
            self._document.valid = False

    def _check_escapes(self, text: str, span: Span) -> None:
        match = None if text.isascii() and text.isprintable() else INVISIBLE.search(text)
        if match is not None:
            problem = Problem(
                Code.FORBIDDEN_CHARACTER,
                f"the string contains {character_name(match[0])}, written as an escape sequence",
                help="remove the escape sequence",
            )
            self._report(problem, span)


def _unsupported(event: yaml.ScalarEvent | yaml.CollectionStartEvent) -> Problem:
    if event.anchor is not None:
        return _anchor_problem(_span(event), f"anchor `&{event.anchor}`")
    return Problem(
        Code.TAG,
        f"tag `{event.tag}` is not supported",
        _span(event),
        help="remove it; quote the value if it is a string",
    )


def _at(problem: Problem, span: Span) -> Problem:
    return Problem(problem.code, problem.message, span, problem.label, problem.help, problem.notes)


def _too_deep(span: Span) -> Problem:
    return Problem(
        Code.TOO_DEEP,
        f"lists and mappings are nested more than {MAX_DEPTH} levels deep",
        span,
        help="a spec has about ten levels; check for an extra bracket",
    )


def _anchor_problem(span: Span, what: str) -> Problem:
    return Problem(
        Code.ANCHOR,
        f"{what} is not supported",
        span,
        help="write the value itself",
        notes=("aliases would let a small file expand without limit",),
    )


def _merge_problem(span: Span) -> Problem:
    return Problem(
        Code.MERGE_KEY,
        "merge key `<<` is not supported",
        span,
        help="write the fields themselves; YAML 1.2 has no merge keys",
    )


_COLLECTION_KEY = Problem(
    Code.KEY_NOT_TEXT,
    "a list or mapping cannot be a key",
    help="quote values that contain braces or brackets, such as `{name}`",
)


def _key_problem(key: ScalarNode) -> Problem:
    if not key.text:
        return Problem(
            Code.KEY_NOT_TEXT,
            "there is no key before the colon",
            help="add the name of the field",
        )
    return Problem(
        Code.KEY_NOT_TEXT, f"key `{key.text}` is not a string", help=f'quote it: `"{key.text}":`'
    )


def explain(error: yaml.YAMLError, text: str) -> Problem:
    """Convert a parser error to a problem at its position in ``text``."""
    lines = split_lines(text)
    if not isinstance(error, yaml.MarkedYAMLError):
        return Problem(Code.YAML_SYNTAX, "the text is not valid YAML", Span(1, 1, 2))
    unfinished_key = "could not find expected ':'" in (error.problem or "")
    mark = (unfinished_key and error.context_mark) or error.problem_mark or error.context_mark
    if mark is None:
        return Problem(Code.YAML_SYNTAX, "the text is not valid YAML", Span(1, 1, 2))
    line, column = mark.line + 1, mark.column + 1
    while line > 1 and (line > len(lines) or not lines[line - 1].strip()):
        line -= 1
        column = len(lines[line - 1].rstrip()) + 1 if line <= len(lines) else 1
    # libyaml reads ahead, so it can reach its own limit before it has returned the events that exceed ours.
    if error.problem == "exceeded maximum nesting depth":
        return _too_deep(Span(line, column, column + 1))
    parser_message = " ".join(part for part in (error.problem, error.context) if part)
    on_line = lines[line - 1] if line <= len(lines) else ""
    return Problem(
        Code.YAML_SYNTAX,
        _sentence(error),
        Span(line, column, column + 1),
        help=look_alike_near(lines, line) or _remedy(parser_message, on_line),
    )


def _sentence(error: yaml.MarkedYAMLError) -> str:
    parser_message = error.problem or "unexpected text"
    first_line = error.context_mark.line if error.context_mark is not None else None
    last_line = error.problem_mark.line if error.problem_mark is not None else None
    unfinished_key = "simple key" in (error.context or "")
    if error.context and first_line is not None and first_line != last_line and not unfinished_key:
        return (
            f"invalid YAML: {parser_message} ({error.context} that starts at line {first_line + 1})"
        )
    return f"invalid YAML: {parser_message}"


def _remedy(parser_message: str, line: str) -> str:
    indentation = line[: len(line) - len(line.lstrip())]
    if "\t" in indentation or "'\\t'" in parser_message:
        return "indent with spaces; YAML does not allow tabs"
    for fragment, remedy in _REMEDIES:
        if fragment in parser_message:
            return remedy
    return "check the quotes, brackets and indentation around this position"
