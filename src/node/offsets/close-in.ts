/**
 * Finds a place in a log whose records are roughly in order, with few reads. A read can cost a large batch, so this
 * estimates the place from the last two samples. After some estimates it bisects, which limits the worst case.
 *
 * Example: the sample at offset 500 is 60 s before the wanted time, and that at 750 is 10 s before it. So the next read
 * is at about 800.
 */
export interface Sample {
  readonly offset: number;
  /** How far the wanted record is behind this one, in any unit. NaN if that is unknown, which counts as "not behind". */
  readonly gap: number;
}

const ESTIMATES_MAX = 5;
/** A read goes forwards, so it begins a little before its estimate. */
const EARLY_RECORDS = 4;
const FEW_RECORDS = 8;

/** Returns an offset of [from, to] near the place where the gap becomes 0, or null as soon as `sampleAt` does. */
export async function closeIn(
  { from, to }: { readonly from: number; readonly to: number },
  sampleAt: (offset: number) => Promise<Sample | null>,
): Promise<number | null> {
  const samples: Sample[] = [];
  while (to - from > FEW_RECORDS) {
    const estimate = samples.length < 2 + ESTIMATES_MAX ? estimateOffset(samples) : NaN;
    const start = Number.isFinite(estimate)
      ? Math.max(from, Math.min(to - 1, Math.floor(estimate) - EARLY_RECORDS))
      : Math.floor((from + to) / 2);
    const sample = await sampleAt(start);
    if (sample === null) return null;
    if (sample.gap > 0) from = Math.min(to, Math.max(start, sample.offset) + 1);
    else to = start;
    samples.push(sample);
  }
  return from;
}

/** Where the line through the last two samples reaches a gap of 0. Not finite if they do not say. */
function estimateOffset(samples: readonly Sample[]): number {
  const [a, b] = samples.slice(-2);
  if (a === undefined || b === undefined) return NaN;
  const offsetsPerGap = (b.offset - a.offset) / (a.gap - b.gap);
  return offsetsPerGap > 0 ? b.offset + b.gap * offsetsPerGap : NaN;
}
