// The buttons with which visitors of the demo make lock nodes and instances fail.

import { authorization } from "./api.js";
import { byId, el, set } from "./dom.js";

/**
 * A button that sends the action in its text.
 * @param {string} path The lock node or the instance, below `/v1/room/`.
 */
export function actionButton(path) {
  const button = el("button", { type: "button" });
  button.addEventListener("click", async () => {
    const action = button.textContent;
    let trouble = "";
    try {
      const answer = await fetch(`/v1/room/${path}/${action}`, { method: "POST", headers: authorization() });
      if (!answer.ok) trouble = `The service rejected "${action}" with status ${answer.status}.`;
    } catch {
      trouble = `Could not send "${action}" to the service.`;
    }
    byId("trouble").textContent = trouble;
  });
  return button;
}

/**
 * Gives a button its action.
 * @param {HTMLElement} button
 * @param {{action: string, name: string, title: string}} offered
 */
export function offer(button, { action, name, title }) {
  button.textContent = action;
  set(button, { "aria-label": `${action} ${name}`, title });
}
