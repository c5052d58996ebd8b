// The entry point. Each imported module runs its own cards.
import { token } from "./api.js";
import { at } from "./dom.js";

if (token) {
  const [{ showView }] = await Promise.all(["views", "receive", "inbox", "send", "folders", "activity", "rates", "documents"].map((name) => import(`./${name}.js`)));
  showView();
  for (const b of document.querySelectorAll("[data-closes]")) b.onclick = () => b.closest("dialog").close();
} else {
  at("error").textContent = "An address of this page works only once. For a new one, run p2pnode ui.";
  for (const e of document.querySelectorAll("nav, main")) e.remove();
}
