// How far the records of each partition were printed, and how far a reader of the output has certainly taken them.
import type { Offset, TopicPartition } from '../../../protocol/types.ts'
import type { TopicPartitionOffset } from '../../operations/requests/group-member.ts'
import { keyOf } from '../../operations/requests/topics.ts'

interface Step {
  readonly before: TopicPartitionOffset
  /** The length of the whole output after this step. */
  readonly endBytes: number
}

export class PrintedPositions {
  readonly #unreadBytesMax: number
  readonly #offsets = new Map<string, Offset>()
  /** The steps whose output may still be unread, oldest first. */
  readonly #recent: Step[] = []
  #bytes = 0

  /** `unreadBytesMax` is how much of the output can be on its way to the reader. */
  constructor(unreadBytesMax: number) {
    this.#unreadBytesMax = unreadBytesMax
  }

  offsetOf(partition: TopicPartition): Offset | undefined {
    return this.#offsets.get(keyOf(partition))
  }

  /** Begins a generation of the group. The earlier steps cannot be taken back, because another member may have gone on
   *  from them. */
  assign(starts: readonly TopicPartitionOffset[]): void {
    this.#recent.length = 0
    for (const each of starts) this.#offsets.set(keyOf(each), each.offset)
  }

  /** `outputBytes` is the length of the whole output so far. */
  advance(position: TopicPartitionOffset, outputBytes: number): void {
    const before = { ...position, offset: this.offsetOf(position) ?? position.offset }
    this.#offsets.set(keyOf(position), position.offset)
    if (outputBytes > this.#bytes) this.#recent.push({ before, endBytes: outputBytes })
    this.#bytes = outputBytes
    while (this.#recent.length > 0 && outputBytes - this.#recent[0]!.endBytes >= this.#unreadBytesMax) {
      this.#recent.shift()
    }
  }

  /** The first offset that may be unread, for each partition that has one. */
  firstUnread(): readonly TopicPartitionOffset[] {
    return [...new Map(this.#recent.toReversed().map(({ before }) => [keyOf(before), before])).values()]
  }
}
