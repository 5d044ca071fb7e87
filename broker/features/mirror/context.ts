// What the parts of one running mirror share.
import type { Mirror } from '../../../protocol/calls/mirror-description.ts'
import type { MirroredTopic } from '../../../replication/metadata/mirror-state.ts'
import type { Topic } from '../../../replication/metadata/partition.ts'
import type { MirrorParts } from './parts.ts'
import type { Source } from './source/source.ts'

export interface OwnTopic extends MirroredTopic {
  readonly topic: Topic
}

export interface MirrorContext {
  readonly parts: MirrorParts
  /** As the metadata has it now. */
  readonly mirror: Mirror
  /** False after the promotion or the deletion, and when the broker stops. */
  readonly isRunning: boolean
  /** The mirrored topics, by name. */
  topics(): ReadonlyMap<string, OwnTopic>
  /** Rejects if the settings for the source cannot be used. */
  source(): Promise<Source>
}
