// @ts-check
// The daemon words its errors for the command line. Those that a user of the page meets get the page's words, and a
// next step that the page has.

const codes = { notFound: 5, timeout: 6, full: 12 }; // as in package control

// Errors with the same code differ in their hint, so a row may name a part of that.
const rewordings = [
  {
    code: codes.full,
    message: "This node has no room for all of it.",
    hint: "Remove a download, withdraw a ticket or unpin something, and try again. Node shows the space; the setting storage_max limits it.",
  },
  { code: codes.notFound, hinting: "new ticket", message: "The ticket was withdrawn, or has expired.", hint: "Ask the sender for a new one." },
  { code: codes.notFound, hinting: "peers connect", message: "No peer with this content was found.", hint: "Try again when its sender is online, or ask for a ticket." },
  { code: codes.notFound, hinting: "to list pins", message: "This is no longer pinned." },
  { code: codes.notFound, hinting: "to list shares", message: "This ticket has already ended." },
  { code: codes.timeout, message: "No answer came in time.", hint: "Try again when the other side is online." },
];

export const inPageWords = (error) => rewordings.find(({ code, hinting = "" }) => code === error.code && (error.hint ?? "").includes(hinting)) ?? error;
