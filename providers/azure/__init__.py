"""The provider for Azure Resource Manager. Only this package imports ``azure.*``.

``provider`` implements the interface with ``reading`` and ``writing``. ``views`` has Azure's JSON documents,
``http`` the identity, the request pipeline, rate limits and the meaning of errors. Nothing here makes decisions,
waits for completion or sends a change twice.
"""

import logging

# The SDK logs every exception with its traceback. Evenkeel reports the same errors itself.
logging.getLogger("azure").addHandler(logging.NullHandler())
