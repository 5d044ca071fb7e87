// What a cluster has promised to its clients, and so must have in every later snapshot.
import type { Offset, TimestampMs } from '../../../protocol/types.ts'
import type { Contents } from '../checkers/snapshots/contents.ts'
import { SKEW_MS } from '../workloads/run-settings.ts'
import { demand } from '../world/violation.ts'
import { GROUPS, type Group, SHORTENED, TOPICS, type Topic } from './topics.ts'

interface Write {
  readonly topic: Topic
  readonly offset: Offset
  readonly value: string | null
  readonly atMs: TimestampMs
}

export class Acknowledged {
  #writes: Write[] = []
  #commits: { readonly group: Group; readonly offset: Offset; readonly atMs: TimestampMs }[] = []
  readonly #lostMs = new Map<Topic, TimestampMs>()

  copy(): Acknowledged {
    const copy = new Acknowledged()
    copy.#writes = [...this.#writes]
    copy.#commits = [...this.#commits]
    return copy
  }

  /** The response may come from a disk that was lost since. */
  wrote(write: Write, sentMs: TimestampMs): void {
    if (sentMs > (this.#lostMs.get(write.topic) ?? 0)) this.#writes.push(write)
  }

  committed(group: Group, offset: Offset, atMs: TimestampMs): void {
    this.#commits.push({ group, offset, atMs })
  }

  /** Only the records of this snapshot are left. */
  lost(topic: Topic, contents: Contents, atMs: TimestampMs): void {
    this.#lostMs.set(topic, atMs)
    const left = contents.recordsOf(topic).map(each => ({ ...each, topic, atMs }))
    this.#writes = [...this.#writes.filter(each => each.topic !== topic), ...left]
  }

  restored(contents: Contents): void {
    for (const topic of TOPICS) if (topic !== 'table') this.lost(topic, contents, 0)
    for (const group of GROUPS) this.committed(group, contents.offsetOf(group), 0)
  }

  check(contents: Contents): void {
    const { key, name } = contents.snapshot
    const isDue = ({ atMs }: { atMs: TimestampMs }): boolean => atMs < name.takenMs - SKEW_MS
    for (const topic of TOPICS) {
      const values = new Map(contents.recordsOf(topic).map(each => [each.offset, each.value]))
      const from = SHORTENED.includes(topic) ? contents.startOf(topic) : 0
      const due = this.#writes.filter(each => each.topic === topic && each.offset >= from && isDue(each))
      const lost = due.find(each => values.get(each.offset) !== each.value)
      demand(!lost, 'cut-complete', () => `${key} lacks ${lost!.value} at offset ${lost!.offset} of ${topic}`)
    }
    const lost = this.#commits.find(each => isDue(each) && contents.offsetOf(each.group) < each.offset)
    demand(!lost, 'cut-complete', () => `${key} lacks the commit of offset ${lost!.offset} by ${lost!.group}`)
  }
}
