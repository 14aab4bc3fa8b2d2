/**
 * The states of a model are bytes that can be used like records. So the search can copy, hash and compare a state as a
 * few words. Each field holds 0 to 255.
 */

type Word<Text extends string> = Text extends `${infer First} ${infer Rest}` ? First | Word<Rest> : Text;

interface One<Name extends string> {
  readonly names: readonly Name[];
}

interface Many<Name extends string> extends One<Name> {
  readonly count: number;
}

/** One record with these fields: `state.world.owner`. */
export function one<const Names extends string>(...names: Names[]): One<Word<Names>> {
  return { names: names.join(" ").split(" ") as Word<Names>[] };
}

/** `count` records with these fields, read by their index: `state.node(2).phase`. */
export function many<const Names extends string>(count: number, ...names: Names[]): Many<Word<Names>> {
  return { count, ...one(...names) };
}

export function values<const Names extends string>(names: Names): Readonly<Record<Word<Names>, number>> {
  return Object.fromEntries(names.split(" ").map((name, value) => [name, value])) as Record<Word<Names>, number>;
}

export type Fields<Name extends string> = Record<Name, number> & { clear(): void };

type Parts = Readonly<Record<string, One<string> | Many<string>>>;

export interface Packed {
  readonly bytes: Uint8Array;
  readonly words: Uint32Array;
}

export type View<P extends Parts> = Packed & {
  readonly [K in keyof P]: P[K] extends Many<infer Name>
    ? (index: number) => Fields<Name>
    : P[K] extends One<infer Name>
      ? Fields<Name>
      : never;
};

export interface Layout<S extends Packed> {
  readonly words: number;
  readonly parts: Parts;
  view(): S;
}

export type StateOf<L> = L extends Layout<infer S> ? S : never;

type FieldsClass = new (bytes: Uint8Array, start: number) => Fields<string>;

function fieldsClass(names: readonly string[]): FieldsClass {
  class PackedFields {
    readonly $bytes: Uint8Array;
    readonly $start: number;
    constructor(bytes: Uint8Array, start: number) {
      this.$bytes = bytes;
      this.$start = start;
    }
    clear(): void {
      this.$bytes.fill(0, this.$start, this.$start + names.length);
    }
  }
  for (const [offset, name] of names.entries()) {
    if (name === "clear" || name.startsWith("$")) throw new Error(`a field cannot be named ${name}`);
    Object.defineProperty(PackedFields.prototype, name, {
      get(this: PackedFields): number {
        return this.$bytes[this.$start + offset]!;
      },
      set(this: PackedFields, value: number) {
        if (!(value >= 0 && value <= 255)) throw new RangeError(`${name} = ${value} does not fit into a byte`);
        this.$bytes[this.$start + offset] = value;
      },
    });
  }
  return PackedFields as unknown as FieldsClass;
}

export function layout<const P extends Parts>(parts: P): Layout<View<P>> {
  const classes = Object.entries(parts).map(([name, part]) => ({ name, part, Record: fieldsClass(part.names) }));
  const countOf = (part: One<string> | Many<string>): number => ("count" in part ? part.count : 1);
  const size = classes.reduce((sum, { part }) => sum + part.names.length * countOf(part), 0);
  const words = Math.ceil(size / 4);
  const view = (): View<P> => {
    const bytes = new Uint8Array(words * 4);
    const result: Record<string, unknown> = { bytes, words: new Uint32Array(bytes.buffer) };
    let base = 0;
    for (const { name, part, Record } of classes) {
      const records: Fields<string>[] = [];
      for (let k = 0; k < countOf(part); k++, base += part.names.length) records.push(new Record(bytes, base));
      result[name] = "count" in part ? (index: number) => records[index]! : records[0];
    }
    return result as View<P>;
  };
  return { words, parts, view };
}

export const bit = (i: number): number => 1 << i;
export const has = (set: number, i: number): boolean => (set & bit(i)) !== 0;
