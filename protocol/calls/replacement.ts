// What tools and brokers tell each other while a recovered topic replaces the topic that has its name. The recovered topic
// is first *staged* under a temporary name, where a tool appends the other topic's records (clients/operations/replace/).
import type { Offset, Uuid } from '../types.ts'

const STAGED_SUFFIX = '.moldau-staged'
/** Only this client gets records from a staged topic, so that a subscription by pattern does not read them twice. */
export const REPLACING_CLIENT_ID = 'moldau-replace'

export const stagedName = (name: string): string => name + STAGED_SUFFIX
export const isStagedName = (name: string): boolean => name.endsWith(STAGED_SUFFIX)
export const finalName = (staged: string): string => staged.slice(0, -STAGED_SUFFIX.length)

export interface TopicIdentity {
  readonly topicId: Uuid
  readonly partitionCount: number
}

export interface PartitionRange {
  readonly partition: number
  readonly from: Offset
  /** Exclusive. */
  readonly to: Offset
}

/** The `details` of a request, as JSON. */
export interface ReplacementDetails {
  /** Identifies one run of the tool. Only the run that has claimed the staged topic last may continue. */
  readonly runId: string
  /** For `claim` and `save`. Brokers store it without reading it. */
  readonly progress?: string
  /** For `pause` and `replace`: the topic that has the name, or null. */
  readonly presentId?: Uuid | null
  /** For `replace`: how far each of its partitions has been copied. */
  readonly ends?: readonly Offset[]
  /** For `hold`: what consumers do not get for some seconds. For `finish`: what the share group has finished. */
  readonly ranges?: readonly PartitionRange[]
  readonly groupId?: string
}

/** A broker's part of what a replacement waits for. */
export interface ReplacementFacts {
  /** The partitions of the topic that it leads, and whose records are all committed and outside open transactions. */
  readonly stableEnds: readonly (readonly [partition: number, end: Offset])[]
  /** A group that it coordinates may still have members with positions in another topic of this name. */
  readonly awaitsMembers: boolean
  readonly isDiskLow: boolean
}

/** The report for each action. Only brokers ask for `facts`. */
export interface ReplacementAnswers {
  readonly inspect: {
    readonly present: TopicIdentity | null
    readonly staged: TopicIdentity | null
    readonly progress: string | null
  }
  readonly claim: null
  readonly save: null
  /** The final end offsets. Null if they are not known soon; writes are then accepted again. */
  readonly pause: readonly Offset[] | null
  /** `obstacle` says why the tool has to try again. */
  readonly replace: { readonly obstacle: string | null; readonly isPresentKept: boolean }
  /** `isSettled`: all brokers know the topic by its final name, and all removed group members know of their removal. */
  readonly hold: { readonly isSettled: boolean }
  readonly finish: null
  readonly facts: ReplacementFacts
}
