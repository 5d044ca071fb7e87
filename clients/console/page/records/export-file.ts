// Collects the parts of an export in the browser, and saves them as one file.
import type { ExportPart, RecordView } from '../../contract/contract.ts'
import { get, queryText } from '../state/api.ts'
import { apiQuery, type Question } from './question.ts'

/** A browser may hold the whole file in memory. */
export const FILE_BYTES_MAX = 256 * 1024 * 1024
/** Keeps the URL of a request short. */
const RANGES_AT_ONCE = 100
/** Without it, Excel reads a CSV file in the code page of the system. */
const BYTE_ORDER_MARK = '\uFEFF'
const SAVING_MS = 60_000

export class ExportFile {
  records = 0
  bytes = 0
  readonly tooLarge: string[] = []
  readonly deleted: string[] = []
  readonly withoutLeader = new Set<number>()
  readonly warnings: string[] = []
  readonly #topic: string
  readonly #question: Question
  readonly #format: string
  readonly #parts: Blob[] = []
  /** Undefined until the broker has named the ranges of the search. */
  #rest: readonly string[] | undefined

  /** Without `listed`, the file gets all records that the search finds. */
  constructor(topic: string, question: Question, format: string, listed: readonly RecordView[] | undefined) {
    this.#topic = topic
    this.#question = question
    this.#format = format
    this.#rest = listed && rangesAround(listed).map(each => each + timesAround(listed))
  }

  get isAtEnd(): boolean {
    return this.#rest?.length === 0
  }

  get name(): string {
    const isComplete =
      this.isAtEnd && this.tooLarge.length + this.deleted.length + this.warnings.length + this.withoutLeader.size === 0
    return `${this.#topic}${isComplete ? '' : '-incomplete'}.${this.#format}`
  }

  async readPart(signal: AbortSignal): Promise<void> {
    const query = queryText({
      ...apiQuery(this.#question),
      format: this.#format,
      // The dialog and the name of the file say what it lacks.
      allowMissing: 'true',
      range: this.#rest?.slice(0, RANGES_AT_ONCE)
    })
    const part = await get<ExportPart>(`topics/${encodeURIComponent(this.#topic)}/records/export${query}`, signal)
    const needsHeading = this.#parts.length === 0 && part.heading !== ''
    const blob = new Blob(needsHeading ? [BYTE_ORDER_MARK, part.heading, part.text] : [part.text])
    this.#parts.push(blob)
    this.#rest = [...part.rest, ...(this.#rest?.slice(RANGES_AT_ONCE) ?? [])]
    this.records += part.records
    this.bytes += blob.size
    this.tooLarge.push(...part.tooLarge)
    this.warnings.push(...(part.warnings ?? []))
    this.deleted.push(...part.deleted)
    for (const each of part.withoutLeader) this.withoutLeader.add(each)
  }

  save(): void {
    const link = document.createElement('a')
    link.href = URL.createObjectURL(new Blob(this.#parts, { type: 'application/octet-stream' }))
    link.download = this.name
    link.click()
    setTimeout(() => URL.revokeObjectURL(link.href), SAVING_MS)
  }
}

/** A search lists the matches of a partition without gaps, so its filter finds just these records in the ranges. */
function rangesAround(records: readonly RecordView[]): readonly string[] {
  const ranges = new Map<number, { first: number; last: number }>()
  for (const { partition, offset } of records) {
    const { first = offset, last = offset } = ranges.get(partition) ?? {}
    ranges.set(partition, { first: Math.min(first, offset), last: Math.max(last, offset) })
  }
  return [...ranges]
    .sort(([a], [b]) => a - b)
    .map(([partition, { first, last }]) => `${partition}@${first}-${last + 1}`)
}

/** Records of other times can lie between those that a search by time has listed. */
function timesAround(listed: readonly RecordView[]): string {
  const timestamps = listed.map(each => each.timestamp)
  return timestamps.every(Number.isSafeInteger) ? `~${Math.min(...timestamps)}~${Math.max(...timestamps) + 1}` : ''
}
