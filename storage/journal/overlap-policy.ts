// Decides when a commit may begin while earlier ones are being synced. That helps on a disk that serves several syncs at
// once. On a disk that serves one at a time, or whose operations are used up, each sync takes longer instead. So the
// policy compares the syncs that began alone with those that overlapped, and pauses if these are much slower.

/** Without overlap, an append on a busy node waits for half a sync and then for its own. */
const SLOWDOWN_MAX = 1.4
const LONE_SAMPLES = 15
const OVERLAPPED_SAMPLES = 31
/** A pause is counted in commits. It doubles whenever overlapping has failed again. */
const FIRST_PAUSE = 32
const PAUSE_MAX = 4096
/** After this many overlapped syncs in a row, one runs alone, because the disk's speed may have changed. */
const IN_A_ROW_MAX = 256

function median(values: readonly number[]): number {
  return values.toSorted((one, other) => one - other)[values.length >> 1]!
}

export class OverlapPolicy {
  readonly #commitsMax: number
  readonly #loneMs: number[] = []
  readonly #overlappedMs: number[] = []
  #usualMs = 0
  #inARow = 0
  /** The number of syncs that have to run alone before the next overlap. */
  #pause = 1
  #nextPause = FIRST_PAUSE

  constructor(commitsMax: number) {
    this.#commitsMax = commitsMax
  }

  /** How long the next commit waits, or null if it waits for the end of a sync. Commits are spread over the time of a
   *  sync: if they all began together, the appends after them would wait as long as without overlap. */
  waitMs(running: number, sinceNewestMs: number): number | null {
    if (running >= this.#commitsMax || this.#pause > 0 || this.#inARow >= IN_A_ROW_MAX) return null
    return Math.max(0, this.#usualMs / this.#commitsMax - sinceNewestMs)
  }

  ranAlone(ms: number): void {
    if (this.#loneMs.push(ms) > LONE_SAMPLES) this.#loneMs.shift()
    this.#usualMs = median(this.#loneMs)
    this.#inARow = 0
    if (this.#pause > 0) this.#pause--
  }

  overlapped(ms: number): void {
    this.#inARow++
    if (this.#overlappedMs.push(ms) < OVERLAPPED_SAMPLES) return
    if (median(this.#overlappedMs.splice(0)) > SLOWDOWN_MAX * this.#usualMs) {
      this.#pause = this.#nextPause
      this.#nextPause = Math.min(PAUSE_MAX, 2 * this.#nextPause)
    } else this.#nextPause = Math.max(FIRST_PAUSE, this.#nextPause / 2)
  }
}
