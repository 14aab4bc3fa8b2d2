/**
 * The stored format of the topic `<group>.cell`. Each record is one step, as JSON, and has no key. `state.ts` says what
 * a step does. All releases must compute the same state from the same records. So a change of a step's meaning needs a
 * new type or a higher `vouch`, at which older releases stop.
 */
import { NewerFormatError, VouchError } from "../../../util/errors.ts";
import { parseObjectOrEmpty } from "../../../util/values.ts";
import { type Check, isCount, isName, isOneOf, isShaped, isText, namedRows, orAbsent } from "../shapes.ts";

const STEP_VERSION = 1;
/** A character takes at most 3 bytes, so a part stays far below Kafka's default limit of 1 MB for a record. */
const PART_CHARACTERS_MAX = 64 * 1024;
export const RECORD_BYTES_MAX = 4 * PART_CHARACTERS_MAX;

/** What a process asks for. `member` and the values of records are the texts of `records.ts`. */
export type Request =
  | {
      readonly type: "create";
      readonly cell?: string | undefined;
      readonly uuid: string;
      readonly epoch: number;
      readonly records?: readonly (readonly [name: string, value: string])[];
    }
  | {
      readonly type: "join";
      readonly nodeId: string;
      readonly bootId: string;
      readonly sessionMs: number;
      readonly member: string;
      /** The writer of a session with this node id, whose process is proven dead. */
      readonly replaces?: string | undefined;
    }
  /** Changes nothing. A writer that has read it back knows all that happened before. */
  | { readonly type: "read" }
  /** Like "read", but only from a node that has started. With `epoch`, it checks that the writer leads. */
  | { readonly type: "beat"; readonly epoch?: number }
  | { readonly type: "update"; readonly member: string }
  | { readonly type: "leave" }
  | { readonly type: "expire"; readonly session: string; readonly lastOffset: number }
  | {
      readonly type: "elect";
      readonly known: number;
      readonly replaces?: number | undefined;
      readonly leaseMs: number;
      readonly isReplaceable: boolean;
    }
  | { readonly type: "resign"; readonly epoch: number }
  | {
      readonly type: "put";
      readonly name: string;
      readonly value: string;
      readonly version?: number | undefined;
      readonly epoch?: number;
      /** From a command, which has no session. */
      readonly isVisitor?: true;
    };

export interface Header {
  /** A random id of the process that wrote the step. It numbers its steps with `seq`, from 1. */
  readonly writer: string;
  readonly seq: number;
  /** The writer had applied all records below this offset, and they had this running hash. */
  readonly after: readonly [offset: number, hash: string];
}

/** One of the `count` pieces of a long text. */
export interface Piece {
  readonly index: number;
  readonly count: number;
  readonly text: string;
}

/**
 * The pieces of "part" make up the JSON of a large step. Those of "snapshot" make up the state as of `after`, when the
 * log had taken `bytes`.
 */
export type Step = Header &
  (Request | (Piece & { readonly type: "part" }) | (Piece & { readonly type: "snapshot"; readonly bytes: number }));

export type StepOf<Type extends Step["type"]> = Extract<Step, { readonly type: Type }>;

type Fields<Type extends Step["type"]> = Exclude<keyof StepOf<Type>, keyof Header | "type">;

const PIECE = { index: isCount, count: isCount, text: isText };
const FIELDS: { readonly [Type in Step["type"]]: Record<Fields<Type>, Check> } = {
  create: {
    cell: orAbsent(isName),
    uuid: (value) => typeof value === "string" && /^[0-9a-f]{32}$/.test(value),
    epoch: isCount,
    records: orAbsent(namedRows(isText)),
  },
  join: { nodeId: isName, bootId: isText, sessionMs: isCount, member: isText, replaces: orAbsent(isName) },
  read: {},
  beat: { epoch: orAbsent(isCount) },
  update: { member: isText },
  leave: {},
  expire: { session: isName, lastOffset: isCount },
  elect: { known: isCount, replaces: orAbsent(isCount), leaseMs: isCount, isReplaceable: isOneOf(true, false) },
  resign: { epoch: isCount },
  put: {
    name: isName,
    value: isText,
    version: orAbsent(isCount),
    epoch: orAbsent(isCount),
    isVisitor: orAbsent(isOneOf(true)),
  },
  part: PIECE,
  snapshot: { ...PIECE, bytes: isCount },
};
const HEADER = {
  writer: isText,
  seq: isCount,
  after: (value: unknown) => Array.isArray(value) && isCount(value[0]) && isText(value[1]),
};
const SHAPES = new Map<unknown, Check>(
  Object.entries(FIELDS).map(([type, fields]) => [type, isShaped({ ...HEADER, ...fields })]),
);
/** An operator who restores a cell types a "create" without a header. */
const NO_HEADER: Header = { writer: "", seq: 0, after: [0, ""] };

/**
 * Returns null for a text that is no step of any release, such as a stray record of another program.
 * @throws VouchError at a step that this release does not know
 */
export function decodeStep(text: string, offset: number): Step | null {
  const { vouch, ...fields } = parseObjectOrEmpty(text);
  if (!isCount(vouch)) return null;
  const step = { ...NO_HEADER, ...fields };
  if (vouch === STEP_VERSION && SHAPES.get(fields["type"])?.(step) === true) return step as Step;
  const where = `the coordinator's step at offset ${offset}`;
  if (Number(vouch) > STEP_VERSION) throw new NewerFormatError(where, Number(vouch), STEP_VERSION);
  throw new VouchError("protocol", `${where} is unknown to this version of Vouch: ${text.slice(0, 200)}`);
}

/** Returns the values of the records for this step: one, or the parts of a large step. */
export function encodeStep(header: Header, request: Request): Uint8Array[] {
  const text = toText({ ...request, ...header });
  if (text.length <= PART_CHARACTERS_MAX) return [Buffer.from(text)];
  return toPieces(text).map((piece) => Buffer.from(toText({ type: "part", ...header, ...piece })));
}

export function encodeSnapshot(header: Header, bytes: number, text: string): Uint8Array[] {
  return toPieces(text).map((piece) => Buffer.from(toText({ type: "snapshot", ...header, bytes, ...piece })));
}

function toText(step: Step): string {
  return JSON.stringify({ vouch: STEP_VERSION, ...step });
}

function toPieces(text: string): Piece[] {
  const count = Math.ceil(text.length / PART_CHARACTERS_MAX);
  return Array.from({ length: count }, (_, index) => ({
    index,
    count,
    text: text.slice(index * PART_CHARACTERS_MAX, (index + 1) * PART_CHARACTERS_MAX),
  }));
}

/** The first pieces of a text whose last piece has not come yet. */
export interface Unfinished {
  readonly writer: string;
  readonly seq: number;
  readonly texts: string[];
  lastOffset: number;
}

/** A writer can die between two pieces. So there are limits on how many texts wait, and for how many offsets. */
const UNFINISHED_MAX = 8;
const UNFINISHED_OFFSETS_MAX = 4_096;

/** Returns the whole text if this piece completes it. Ignores a piece that is repeated or out of order. */
export function addPiece(unfinished: Unfinished[], piece: Header & Piece, offset: number): string | null {
  const { writer, seq, index, count } = piece;
  const found = unfinished.find((each) => each.writer === writer && each.seq === seq);
  const entry = found ?? { writer, seq, texts: [], lastOffset: offset };
  if (index !== entry.texts.length) return null;
  if (found !== undefined) unfinished.splice(unfinished.indexOf(found), 1);
  entry.texts.push(piece.text);
  entry.lastOffset = offset;
  if (entry.texts.length === count) return entry.texts.join("");
  if (unfinished.push(entry) > UNFINISHED_MAX) unfinished.shift();
  return null;
}

/** `addPiece` keeps the list in the order of `lastOffset`. */
export function dropAbandoned(unfinished: Unfinished[], offset: number): void {
  while (unfinished.length > 0 && offset - unfinished[0]!.lastOffset > UNFINISHED_OFFSETS_MAX) unfinished.shift();
}
