// The client's API. The modules beside this file are checked against it.

/** Connects to the app.Handler that has served this page, and reconnects until the client is closed. */
export function connect(options?: {
  /** Default: that of the address, as in "/?token=TOKEN". It moves to localStorage, where reloads and new tabs find it. */
  token?: string;
}): Client;

/** A changing value. It is a Svelte store, and React takes it as useSyncExternalStore(store.subscribe, store.get). */
export interface Store<T> {
  /** Calls the listener at once and after each change. The result unsubscribes. */
  subscribe: (listener: (value: T) => void) => () => void;
  /** Returns the same object until the next change. */
  get: () => T;
}

export interface Client extends Store<ClientState> {
  /** Opens a document, with an undo history and a presence of its own. */
  open<T = any, P = any>(name?: string, options?: OpenOptions): Doc<T, P>;
  /** Runs one of HandlerOptions.Calls. It fails without a connection, and is never repeated. */
  call<R = any>(name: string, args?: unknown): Promise<R>;
  /** Follows one of HandlerOptions.Feeds, such as a view, while the store has subscribers. */
  watch<V = any>(name: string, args?: unknown): Store<{ value?: V; error?: Failure }>;
  /** Disconnects for good. Unsaved edits are lost. */
  close(): void;
}

export interface OpenOptions {
  /** The milliseconds that typing gathers before it is saved, which makes fewer commits. Default: 0. */
  typingPause?: number;
  /** Names the undo history, in up to 64 bytes, so that it goes on after a reload. Default: a new history. */
  history?: string;
}

export interface ClientState {
  /** "refused" means that the token is wrong. */
  connection: "connecting" | "connected" | "lost" | "refused";
  /** All edits and uploads of all documents are on this device's disk. Until then, closing the tab asks first. */
  saved: boolean;
}

export interface Failure extends Error {
  /** "lost" means that the request may have had an effect. "replaced" means that a name now opens another document. */
  code: "refused" | "version" | "lost" | "replaced";
}

export interface Doc<T = any, P = any> extends Store<DocState<T, P>> {
  /** Where the saved edits are. The program asks its peers only while this store has subscribers. */
  readonly sync: Store<SyncState | undefined>;
  /**
   * Makes one of HandlerOptions.Edits after all earlier edits, and resolves once the state shows it. It refers to the
   * value at its turn, so pass a function if the arguments hold an index. A function that returns nothing skips the edit.
   */
  edit(name: string, args?: object | string | number | boolean | (() => unknown)): Promise<void>;
  /** Reverts this Doc's latest group of edits. Those of other people stay. */
  undo(): Promise<void>;
  redo(): Promise<void>;
  /** Shows a state, such as a name, to the members that are online. With the selection it has up to 4 KiB of JSON. */
  setPresence(state: P): void;
  /** Uploads a file for HandlerOptions.Attach. By default undo skips that edit. */
  attach(file: File, args?: unknown, options?: { undoable?: boolean }): Promise<Attachment>;
  /** Returns the address of an attachment, which works while the document is open. */
  url(file: Attachment): string;
  /** Connects an editor of your own to a text. A text has one editor at a time. */
  bind(path: Path, editor: Editor): Binding;
  /** Closes the document as soon as all its edits are saved. */
  close(): void;
}

export interface DocState<T = any, P = any> {
  /** The document's ID, or "" until it has loaded. */
  id: string;
  /** The JSON of the Go value, in which the bound texts are empty. */
  value?: T;
  /** The document is loaded, and its edits reach the program. */
  connected: boolean;
  saved: boolean;
  /** Why the document does not open, its value is out of date, or its typing is refused. Typing is kept, and tried again. */
  error?: Failure;
  /** The sessions that are present, this one among them. */
  people: Person<P>[];
  /** The numbers of groups that can be undone and redone. */
  undo: number;
  redo: number;
}

export interface SyncState {
  online: boolean;
  members: number;
  /** Another device has all edits of this page, or the document has no other member. */
  delivered: boolean;
  /** How many attachments are still on their way. */
  files: number;
}

export interface Person<P = any> {
  session: string;
  member: string;
  self: boolean;
  /** Any member can send any JSON. Check its types, and never treat it as markup. */
  state: P;
  /** It is in the editor of one of the bound texts, whose keys are joined by "/". */
  selection?: Selection & { text: string };
}

export interface Attachment {
  attachment: string;
  name: string;
  size: number;
}

/** A key, or the keys and item IDs that lead to a text. */
export type Path = string | string[];

/** Positions count UTF-16 code units. The caret is at head. */
export interface Selection {
  anchor: number;
  head: number;
}

/** An operation of a Quill delta. */
export interface Op {
  insert?: string | Record<string, any>;
  retain?: number;
  delete?: number;
  attributes?: Record<string, unknown>;
}

/** What the client needs of an editor. Its screen begins empty. */
export interface Editor {
  /** Reports the typing and the selection that it has not yet, and returns false if an input method forbids changes now. */
  prepare(): boolean;
  /** Applies a change, which leads to content. selection is one that an undo has restored. */
  show(change: Op[], content: Op[], selection?: Selection): void;
  /** Converts a position for Person.selection, if the editor counts otherwise than the text does. */
  position?(pos: number): number;
}

/** What an editor tells the client. Positions refer to its screen. */
export interface Binding {
  /** Reports the user's change, with the selection before it. alone makes it a step of undo by itself, as for a paste. */
  type(change: Op[], before: Selection, alone?: boolean): void;
  /** Reports the user's selection, or that the editor has none. */
  select(selection?: Selection): void;
  /** Shows the changes that were held back while prepare returned false. */
  resume(): void;
  unbind(): void;
}

/** Keeps a textarea equal to a text, and takes over its undo. The result unbinds it. */
export function bindTextarea(doc: Doc, path: Path, area: HTMLTextAreaElement): () => void;

/** Draws the other people's carets over a bound textarea, with the name in their presence. The result removes them. */
export function showCarets(doc: Doc, path: Path, area: HTMLTextAreaElement): () => void;

/** Keeps a Quill 2 editor equal to a text, and takes over its undo. The result unbinds it. */
export function bindQuill(doc: Doc, path: Path, quill: any, options?: QuillOptions): () => void;

/** Returns what a key asks for, in any keyboard layout. It is for a page that offers undo outside its bound editors. */
export function undoAction(event: KeyboardEvent): "undo" | "redo" | undefined;

/** Tests of values, by the name of their format or embed. */
export type Rules = Record<string, (value: any) => boolean>;

/** A member can store any format and embed. The editor shows only those that pass, and the others stay in the document. */
export interface QuillOptions {
  /** Default: bold, italic, underline, strike, and links with http, https or mailto. */
  inline?: Rules;
  /** Of a line's formats only the first is shown. Default: headers, and bulleted and ordered lists. */
  line?: Rules;
  /** Default: none. */
  embeds?: Rules;
  /** Gets the name of a typed format that is dropped, since its value exceeds 4 KiB. */
  onDropped?: (name: string) => void;
}
