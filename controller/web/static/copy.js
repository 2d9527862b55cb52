// Commands get the address at which the page was loaded, and buttons that copy them.
// Without HTTPS the clipboard is closed to scripts; then the command is selected.
"use strict";

// The daemon cannot know this address: a proxy or a tunnel may change scheme, host, port and path.
const start = new URL("..", document.currentScript.src);
const daemon = start.origin + start.pathname.replace(/\/$/, "");
const serverOption = `--server ${/^[\w:/.%-]+$/.test(daemon) ? daemon : `'${daemon.replaceAll("'", "%27")}'`}`;

function addressCommands() {
  for (const code of document.querySelectorAll("code[data-server]")) {
    code.textContent = code.textContent.replace(code.dataset.server, () => serverOption);
    delete code.dataset.server;
    code.closest(".command")?.querySelector("button").setAttribute("aria-label", `Copy: ${code.textContent}`);
  }
}
addressCommands();
new MutationObserver(addressCommands).observe(document.getElementById("main"), { childList: true });

document.documentElement.classList.add("scripted");
document.addEventListener("click", async (event) => {
  const button = event.target.closest("button.copy");
  if (!button) return;
  const code = button.previousElementSibling;
  getSelection().selectAllChildren(code);
  let result = "Copied";
  try {
    await navigator.clipboard.writeText(code.textContent);
  } catch {
    result = "Selected";
  }
  button.textContent = result;
  document.getElementById("announcement").textContent = result;
});
