/** A priority queue, which the core uses for deadlines and for the order in which waiting things are served. */

interface Entry<T> {
  readonly item: T;
  priority: number;
  readonly arrival: number;
  index: number;
}

/**
 * A binary heap whose items can be found, moved and removed. The lowest priority comes first, and then the oldest item.
 */
export class PriorityQueue<T> {
  readonly #heap: Entry<T>[] = [];
  readonly #entries = new Map<T, Entry<T>>();
  #arrivals = 0;

  get size(): number {
    return this.#heap.length;
  }

  /** The lowest priority; Infinity if the queue is empty. */
  get lowest(): number {
    return this.#heap.length === 0 ? Infinity : this.#heap[0]!.priority;
  }

  get first(): T | undefined {
    return this.#heap[0]?.item;
  }

  has(item: T): boolean {
    return this.#entries.has(item);
  }

  get(item: T): number | undefined {
    return this.#entries.get(item)?.priority;
  }

  /** In no particular order. */
  keys(): MapIterator<T> {
    return this.#entries.keys();
  }

  /** Adds the item, or changes its priority. A priority of Infinity removes the item. */
  set(item: T, priority: number): void {
    if (priority === Infinity) return this.delete(item);
    const entry = this.#entries.get(item);
    if (entry === undefined) return this.#insert({ item, priority, arrival: this.#arrivals++, index: 0 });
    entry.priority = priority;
    this.#sift(entry, entry.index);
  }

  /** The first `most` items with priorities up to `limit`, in order. They stay, and no other item is looked at. */
  front(limit: number, most: number): T[] {
    const taken: Entry<T>[] = [];
    while (taken.length < most && this.size > 0 && this.lowest <= limit) {
      taken.push(this.#heap[0]!);
      this.pop();
    }
    for (const entry of taken) this.#insert(entry);
    return taken.map(({ item }) => item);
  }

  delete(item: T): void {
    const entry = this.#heap.length === 0 ? undefined : this.#entries.get(item);
    if (entry === undefined) return;
    this.#entries.delete(item);
    const last = this.#heap.pop()!;
    if (last !== entry) this.#sift(last, entry.index);
  }

  /** The queue must not be empty. */
  pop(): T {
    const { item } = this.#heap[0]!;
    this.delete(item);
    return item;
  }

  #insert(entry: Entry<T>): void {
    this.#entries.set(entry.item, entry);
    this.#sift(entry, this.#heap.push(entry) - 1);
  }

  /** Moves `entry` up or down from index `from`, until the heap is in order again. */
  #sift(entry: Entry<T>, from: number): void {
    const heap = this.#heap;
    let at = from;
    for (;;) {
      let next = (at - 1) >> 1;
      if (at === 0 || !isBefore(entry, heap[next]!)) {
        next = 2 * at + 1;
        if (next + 1 < heap.length && isBefore(heap[next + 1]!, heap[next]!)) next++;
        if (next >= heap.length || !isBefore(heap[next]!, entry)) break;
      }
      heap[at] = heap[next]!;
      heap[at]!.index = at;
      at = next;
    }
    heap[at] = entry;
    entry.index = at;
  }
}

function isBefore<T>(a: Entry<T>, b: Entry<T>): boolean {
  return a.priority < b.priority || (a.priority === b.priority && a.arrival < b.arrival);
}
