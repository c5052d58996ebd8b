// The other people's carets in a textarea, which can show none itself. Each is drawn in an invisible copy of the text.

/** @import * as api from "./types.js" */

const POSITION_MAX = 200_000; // drawing a caret lays out all text before it, which is too slow beyond this position
const WORD_MAX = 200; // units behind a caret that may decide where its line wraps
const NAME_MAX = 40;
const LAYOUT = ["font", "letter-spacing", "line-height", "padding", "tab-size", "text-align", "direction", "white-space", "overflow-wrap"];

/** @type {(tag: string, style: string, ...children: (Node | string)[]) => HTMLElement} */
function element(tag, style, ...children) {
  const node = document.createElement(tag);
  node.style.cssText = style; // a strict Content-Security-Policy allows this, unlike a style sheet in the page
  node.append(...children);
  return node;
}

/** @type {typeof api.showCarets} */
export function showCarets(doc, path, area) {
  const name = [path].flat().join("/");
  const overlay = Object.assign(element("div", "position: absolute; overflow: hidden; pointer-events: none"), { className: "carets", ariaHidden: "true" });
  area.after(overlay);

  function draw() {
    frame = 0;
    const style = getComputedStyle(area);
    const layout = LAYOUT.map((property) => `${property}: ${style.getPropertyValue(property)};`).join("");
    const layers = doc.get().people.flatMap(({ self, member, state, selection }) => {
      if (self || selection?.text !== name || selection.head > POSITION_MAX) return [];
      const color = `oklch(0.5 0.15 ${parseInt(member.slice(0, 4), 16) % 360})`;
      const label = typeof state?.name === "string" ? state.name.slice(0, NAME_MAX) : "";
      const flag = element("span", `position: absolute; top: 100%; padding: 0 2px; font: 11px sans-serif; white-space: pre; color: white; background: ${color}`, label);
      const caret = Object.assign(element("span", `position: relative; outline: 1px solid ${color}`, flag), { className: "caret" });
      const [text, at] = [area.value, selection.head];
      const place = `position: absolute; inset: 0; color: transparent; translate: ${-area.scrollLeft}px ${-area.scrollTop}px`;
      return [element("div", layout + place, text.slice(0, at), caret, text.slice(at, at + WORD_MAX), "\n")];
    });

    const [left, top] = [area.offsetLeft + area.clientLeft, area.offsetTop + area.clientTop];
    Object.assign(overlay.style, { left: `${left}px`, top: `${top}px`, width: `${area.clientWidth}px`, height: `${area.clientHeight}px` });
    overlay.replaceChildren(...layers);
  }

  let frame = 0;
  const redraw = () => void (frame ||= requestAnimationFrame(draw));
  const unsubscribe = doc.subscribe(redraw);
  const sizes = new ResizeObserver(redraw);
  for (const node of [area, document.body]) sizes.observe(node);
  area.addEventListener("scroll", redraw);

  return () => {
    unsubscribe();
    sizes.disconnect();
    area.removeEventListener("scroll", redraw);
    cancelAnimationFrame(frame);
    overlay.remove();
  };
}
