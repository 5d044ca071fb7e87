// What commands ask a broker about mirrors, and what it answers. Both travel as JSON in a field of DescribeCluster. Each
// broker reports its own share of the work, so a command asks all of them.

import { listed } from '../listing.ts'
import type { BrokerId, Offset } from '../types.ts'
import { jsonBytes } from './json.ts'
import type { Mirror, MirrorSettings, PromotedTopic, Stop, TopicEnds } from './mirror-description.ts'

/** The client settings for the source, with Kafka's names. Certificates and keys must be inline PEM, not files. */
export type SourceProperties = Readonly<Record<string, string>>

/** The names of the topics that a request is about; all if it is undefined. */
type Chosen = readonly string[] | undefined

/** A change is answered when this broker has applied it. */
export type MirrorRequest =
  | { readonly action: 'status'; readonly name: string | null; readonly topics?: Chosen }
  /** Like `status`, after this broker has asked the source again for topics, groups and end offsets. */
  | { readonly action: 'refresh'; readonly name: string; readonly topics?: Chosen }
  /** This broker's share of a comparison with the source. To be repeated with the same id until it is done. */
  | {
      readonly action: 'verify'
      readonly name: string
      readonly topics?: Chosen
      readonly jobId: string
      readonly isQuick: boolean
      /** Only the records of these are compared, such as orders-0. */
      readonly partitions?: readonly string[] | undefined
    }
  /** Connects to the source first. Repeating it with the same settings changes nothing. */
  | {
      readonly action: 'create'
      readonly name: string
      readonly settings: MirrorSettings
      readonly properties: SourceProperties
      readonly validateOnly: boolean
    }
  /** Connects to the source first if the addresses or the properties change. */
  | {
      readonly action: 'update'
      readonly name: string
      readonly settings: Partial<MirrorSettings>
      readonly properties: SourceProperties | null
      /** Accepts another cluster as the source, in which these topics may have other ids. */
      readonly movedTopics?: readonly string[] | undefined
    }
  /** Lets the partitions go on that have stopped as `dropped` or `compacted`. */
  | { readonly action: 'accept-losses'; readonly name: string }
  /** Opens the topics at once, and forgets the secrets. It can be repeated. Only a promotion that has waited for the
   *  source has `ends`. */
  | { readonly action: 'promote'; readonly name: string; readonly ends?: TopicEnds | undefined }
  /** Opens only these topics. */
  | { readonly action: 'promote-topics'; readonly name: string; readonly ends: TopicEnds }
  /** A mirror that is not promoted and has topics is deleted only together with them. */
  | { readonly action: 'delete'; readonly name: string; readonly deletesTopics: boolean }

/** The report for each action. */
export type MirrorReports = {
  readonly [Action in MirrorRequest['action']]: Action extends 'create' | 'update'
    ? Preview
    : Action extends 'verify'
      ? VerifyState
      : BrokerMirrors
}

export function mirrorFields(request: MirrorRequest): { mirrorRequest: Buffer } {
  return { mirrorRequest: jsonBytes(request) }
}

export interface Preview {
  readonly sourceClusterId: string
  /** The source's topics that match. Empty if the source was not asked. */
  readonly topics: readonly { readonly name: string; readonly partitionCount: number }[]
  readonly notes: readonly string[]
}

export interface BrokerMirrors {
  readonly nodeId: BrokerId
  readonly mirrors: readonly MirrorReport[]
}

export interface MirrorReport {
  readonly mirror: Mirror
  /** All mirrored topics, according to this broker's metadata. */
  readonly topics: readonly { readonly name: string; readonly partitionCount: number; readonly isPromoted?: boolean }[]
  readonly promoted: readonly PromotedTopic[]
  /** The partitions that this broker leads. */
  readonly partitions: readonly PartitionReport[]
  /** Of topics, settings and ACLs. Only the live broker with the lowest id has it. */
  readonly topicRound: Round | null
  /** Of the groups that this broker coordinates. Null after the promotion. */
  readonly groupRound: GroupRound | null
  /** Since this broker has started. */
  readonly copiedBytes: number
}

export interface Round {
  /** Since the beginning of the last round that has succeeded; -1 if there was none. */
  readonly ageMs: number
  /** Why the last round has failed. */
  readonly failure: string | null
  /** Whether that needs a decision. */
  readonly isStopped?: boolean
  /** What the source has and the mirror could not take, such as a topic whose name is in use here. */
  readonly obstacles: readonly string[]
  /** What users should know, though it does not stand in the way of a promotion. */
  readonly notes: readonly string[]
}

export interface GroupRound extends Round {
  /** The groups with offsets in mirrored topics. */
  readonly groups: number
  /** Those whose offsets here are not yet the source's, because the records have not arrived. */
  readonly behind: number
  /** Those that still have members at the source. */
  readonly active: readonly string[]
  /** Changes whenever one of the source's offsets does. */
  readonly digest: string
}

/**
 * - copying: the source answers
 * - waiting: `reason` says for what; it goes on by itself
 * - deleted: the source has no such topic; the copy stays
 * - stopped: see `stop`
 * - opening, open: after the promotion; open once the markers that abort the open transactions are committed
 */
export type PartitionState = 'copying' | 'waiting' | 'paused' | 'deleted' | 'stopped' | 'opening' | 'open'

export interface PartitionReport {
  readonly topic: string
  readonly partition: number
  readonly state: PartitionState
  readonly reason: string | null
  readonly stop: Stop | null
  /** The high watermark here. */
  readonly endOffset: Offset
  /** The source's high watermark as last heard; -1 if this leader has not heard it. */
  readonly sourceEndOffset: Offset
  /** How long ago that was; -1 if never. */
  readonly heardAgoMs: number
  /** The time since this partition last had all that the source had; 0 while it is known to have all. It grows while the
   *  source does not answer. */
  readonly lagMs: number
  /** The source's transactions without a marker here. A promotion aborts them. */
  readonly openTransactions: number
}

export interface Difference {
  readonly kind: 'copying' | 'records' | 'groups' | 'settings' | 'rights'
  readonly text: string
}

export interface Verified {
  /** Apart from those of records. */
  readonly differences: readonly Difference[]
  /** What could not be compared, and why. */
  readonly unchecked: readonly string[]
  /** Those that were compared, with names such as orders-0. */
  readonly partitions: readonly {
    readonly name: string
    readonly records: number
    readonly differences: readonly string[]
  }[]
  /** Why one was left out. */
  readonly failure: string | null
  readonly groups: number
  /** Whether settings and permissions were compared, which one broker does for all. */
  readonly hasSettings: boolean
}

export type VerifyState =
  { readonly isDone: false; readonly progress: string } | { readonly isDone: true; readonly result: Verified }

const NAMES_SHOWN = 5

/** Such as "a, b, c, d, e and 7 more". */
export function someOf(names: readonly string[]): string {
  return listed(names, NAMES_SHOWN)
}
