// The requests of one run of a replacement (protocol/calls/replacement.ts).
import { randomUUID } from 'node:crypto'
import { type ReplacementAnswers, type ReplacementDetails, stagedName } from '../../../protocol/calls/replacement.ts'
import type { Offset, Uuid } from '../../../protocol/types.ts'
import { askAboutDeleted } from '../deleted-topics.ts'
import type { Remote } from '../requests/remote.ts'
import type { Trim } from './readers.ts'

/** What is copied from the present topic. The arrays are by partition, and a missing entry counts as 0. */
export interface CopyRange {
  readonly presentId: Uuid | null
  readonly from: readonly Offset[]
  /** Where the copy continues. */
  readonly next: readonly Offset[]
  /** If the staged topic is an earlier state of the present one: below these offsets, both have the same records. */
  readonly sharedEnds: readonly Offset[] | null
  /** Set with `sharedEnds`, except in the progress that release 0.5.0 has stored. */
  readonly trim?: Trim
  /** The end offsets of the staged topic before the copy. */
  readonly bases: readonly Offset[]
}

export interface Progress<Origin> {
  /** Only the same command continues a replacement. */
  readonly command: string
  readonly origin: Origin
  readonly range: CopyRange | null
}

export interface Target {
  readonly name: string
  readonly allowsNewReaders?: boolean | undefined
}

export class Requests {
  readonly #remote: Remote
  readonly #target: Target
  readonly #runId = randomUUID()

  constructor(remote: Remote, { name, allowsNewReaders }: Target) {
    this.#remote = remote
    this.#target = { name, allowsNewReaders }
  }

  /** Rejects if the topic cannot be replaced. */
  inspect(): Promise<ReplacementAnswers['inspect']> {
    return this.send('inspect', undefined, {})
  }

  send<Action extends keyof ReplacementAnswers>(
    action: Action,
    stagedId: Uuid | undefined,
    details: Omit<ReplacementDetails, 'runId'>
  ): Promise<ReplacementAnswers[Action]> {
    const { name } = this.#target
    const json = Buffer.from(JSON.stringify({ ...details, runId: this.#runId }))
    const request = { ...this.#target, topicId: stagedId, details: json }
    const permissions = `DELETE, CREATE and READ on ${name}, and ALL on ${stagedName(name)}`
    return this.#remote.persist(() => askAboutDeleted(this.#remote, action, request, permissions))
  }
}
