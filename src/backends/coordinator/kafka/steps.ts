/**
 * The stored format of the topic `<group>.cell`. Each record is one step, as JSON, and has no key. `state.ts` says what
 * a step does. All releases must compute the same state from the same records. So a change of a step's meaning needs a
 * new type or a higher `vouch`, at which older releases stop.
 */
import { NewerFormatError, VouchError } from "../../../util/errors.ts";
import { parseObjectOrEmpty } from "../../../util/values.ts";
import {
  type Check,
  isCount,
  isName,
  isOneOf,
  isShaped,
  isText,
  namedRows,
  orAbsent,
  type Shape,
} from "../../../util/shapes.ts";

const STEP_VERSION = 1;
/** A character takes at most 3 bytes, so a part stays far below Kafka's default limit of 1 MB for a record. */
const PART_CHARACTERS_MAX = 64 * 1024;
export const RECORD_BYTES_MAX = 4 * PART_CHARACTERS_MAX;

/** The fields of each request, by its type. `member` and the values of records are the texts of `records.ts`. */
const REQUESTS = {
  create: {
    cell: orAbsent(isName),
    uuid: (value: unknown): value is string => isText(value) && /^[0-9a-f]{32}$/.test(value),
    epoch: isCount,
    records: orAbsent(namedRows(isText)),
  },
  /** `replaces`: the writer of a session with this node id, whose process is proven dead. */
  join: { nodeId: isName, bootId: isText, sessionMs: isCount, member: isText, replaces: orAbsent(isName) },
  /** Changes nothing. A writer that has read it back knows all that happened before. */
  read: {},
  /** Like "read", but only from a node that has started. With `epoch`, it checks that the writer leads. */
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
    /** From a command, which has no session. */
    isVisitor: orAbsent(isOneOf(true)),
  },
};

/** One of the `count` pieces of a long text. */
export type Piece = Shape<typeof PIECE>;
const PIECE = { index: isCount, count: isCount, text: isText };

/**
 * The pieces of "part" make up the JSON of a large step. Those of "snapshot" make up the state as of `after`, when the
 * log had taken `bytes`.
 */
const STEPS = { ...REQUESTS, part: PIECE, snapshot: { ...PIECE, bytes: isCount } };

type OneOf<Table> = { [Type in keyof Table]: { readonly type: Type } & Shape<Table[Type]> }[keyof Table];
/** What a process asks for. */
export type Request = OneOf<typeof REQUESTS>;
export type Step = Header & OneOf<typeof STEPS>;
export type StepOf<Type extends Step["type"]> = Extract<Step, { readonly type: Type }>;

export type Header = Shape<typeof HEADER>;
const HEADER = {
  /** A random id of the process that wrote the step. It numbers its steps with `seq`, from 1. */
  writer: isText,
  seq: isCount,
  /** The writer had applied all records below this offset, and they had this running hash. */
  after: (value: unknown): value is readonly [offset: number, hash: string] =>
    Array.isArray(value) && isCount(value[0]) && isText(value[1]),
};
const SHAPES = new Map<unknown, Check>(
  Object.entries(STEPS).map(([type, fields]) => [type, isShaped({ ...HEADER, ...fields })]),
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
