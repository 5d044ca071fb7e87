// Finds the topics of this cluster that can become copies without copying: those from which the source's topics were
// mirrored and promoted, if they have got no record since.

import { type BrokerMirrors, mirrorFields } from '../../../../protocol/calls/mirror.ts'
import type { Mirror, PromotedTopic } from '../../../../protocol/calls/mirror-description.ts'
import { unpackOutcome } from '../../../../protocol/calls/outcome.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import { describeCluster } from '../../../../protocol/messages/describe-cluster.ts'
import type { Uuid } from '../../../../protocol/types.ts'
import { clusterIdOf } from '../../../../replication/controller/activation.ts'
import type { Topic } from '../../../../replication/metadata/partition.ts'
import { ownEnds } from '../own-ends.ts'
import type { MirrorParts } from '../parts.ts'
import { checkAnswer, type Source } from '../source/source.ts'

const UP_TO = 2

export interface Origins {
  /** The last promotion of each of the source's topics, by its id. */
  readonly promoted: ReadonlyMap<Uuid, PromotedTopic>
  /** The names of those that are still copies of this cluster's. */
  readonly mirrored: ReadonlySet<string>
}

/** With `topics`, the reports have only these. */
async function mirrorsAt(source: Source, topics?: readonly string[]): Promise<BrokerMirrors['mirrors']> {
  const response = await source.any(describeCluster, UP_TO, mirrorFields({ action: 'status', name: null, topics }))
  const { errorCode } = response
  if (errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
    throw new MoldauError(
      'ERR_REQUEST_FAILED',
      "for --reverse, the source's user needs the permission Describe on the cluster"
    )
  checkAnswer(errorCode, 'its mirrors')
  const answer = unpackOutcome(response, 'mirrorResponse', 'status')
  if (answer?.report === undefined)
    throw new MoldauError('ERR_REQUEST_FAILED', answer?.message ?? '--reverse needs a source that runs moldau')
  return answer.report.mirrors
}

function copiesFromHere({ metadata }: MirrorParts, { promotedMs, sourceClusterId }: Mirror): boolean {
  return promotedMs < 0 && sourceClusterId === clusterIdOf(metadata.image)
}

export async function copiesAclsFromHere(o: MirrorParts, source: Source): Promise<boolean> {
  return (await mirrorsAt(source, [])).some(({ mirror }) => copiesFromHere(o, mirror) && mirror.settings.copiesAcls)
}

/** The names of the source's topics that are copies of this cluster's, as far as it tells. */
export async function copiesAt(o: MirrorParts, source: Source): Promise<ReadonlySet<string>> {
  if (source.hidesMirrors) return new Set()
  try {
    return (await originsAt(o, source)).mirrored
  } catch (error) {
    if (!isFailure(error, 'ERR_REQUEST_FAILED') && !isFailure(error, 'ERR_UNSUPPORTED_VERSION')) throw error
    source.hidesMirrors = true
    return new Set()
  }
}

export async function originsAt(o: MirrorParts, source: Source): Promise<Origins> {
  const mirrors = await mirrorsAt(source)
  const promoted = mirrors.flatMap(each => each.promoted).sort((a, b) => a.promotedMs - b.promotedMs)
  const mirrored = mirrors.flatMap(({ mirror, topics }) =>
    copiesFromHere(o, mirror) ? topics.filter(each => !each.isPromoted) : []
  )
  return {
    promoted: new Map(promoted.map(each => [each.topicId, each])),
    mirrored: new Set(mirrored.map(each => each.name))
  }
}

/** Why `topic` cannot become the copy, or null. */
export async function reversalRefusal(
  o: MirrorParts,
  topic: Topic,
  origin: PromotedTopic | undefined
): Promise<string | null> {
  const { name, topicId, partitions } = topic
  if (origin?.sourceTopicId !== topicId) return 'the source has no mirror that has promoted a copy of it'
  if (origin.ends === null) return 'its promotion was forced, or has aborted transactions'
  if (partitions.length !== origin.ends.length) return 'partitions were added here after its promotion'
  const ends = await ownEnds(
    o,
    partitions.map((_, partition) => ({ topic: name, partition }))
  )
  if (ends.size < partitions.length)
    throw new MoldauError('ERR_REQUEST_FAILED', `a partition of ${name} has no leader here`)
  const other = origin.ends.findIndex((end, partition) => ends.get(`${name}-${partition}`) !== end)
  if (other < 0) return null
  return `partition ${other} was promoted at offset ${origin.ends[other]}, and ends at ${ends.get(`${name}-${other}`)} here`
}
