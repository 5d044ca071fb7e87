// Decides whether a mirror copies the registry's topic, and whether one that is here already has the source's schemas.

import type { Mirror, MirrorSettings } from '../../../../protocol/calls/mirror-description.ts'
import { LATEST } from '../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { MoldauError } from '../../../../protocol/failure.ts'
import { listOffsets } from '../../../../protocol/messages/list-offsets.ts'
import type { Offset } from '../../../../protocol/types.ts'
import type { MetadataImage } from '../../../../replication/metadata/image.ts'
import { mirrorOf, mirrorsOf, promotedTable, writingMirrorOf } from '../../../../replication/metadata/mirror-state.ts'
import type { Topic } from '../../../../replication/metadata/partition.ts'
import { matcherOfList } from '../patterns.ts'
import { checkAnswer, type Source, type SourceTopic } from '../source/source.ts'

const LIST_OFFSETS_UP_TO = 7
const OWN_SCHEMAS =
  'both clusters have schemas, so copied records could decode with the wrong ones; give --no-schemas if an earlier ' +
  "mirror or 'moldau schema import' has copied them or the topics use none, and otherwise mirror into a cluster " +
  'without schemas'

/** `--schemas` overrides a pattern of `--exclude`. */
export function wantsSchemas(settings: MirrorSettings, registry: string): boolean {
  return settings.copiesSchemas || !(settings.omitsSchemas || matcherOfList(settings.excludedTopics)(registry))
}

/** For a mirror that has a copy of the registry's topic, and wants no schemas. */
export function releaseNote({ name }: Pick<Mirror, 'name'>, registry: string): string {
  return `topic ${registry} is still copied, and the registry here is read-only, until 'moldau mirror promote ${name} --topics ${registry}'`
}

/** Whether a mirror keeps the topic equal to that of this source. */
export function isCopyOfSource(image: MetadataImage, { topicId }: Topic, sourceClusterId: string | null): boolean {
  const name = writingMirrorOf(image, topicId)
  return name !== null && mirrorOf(image, name)?.sourceClusterId === sourceClusterId
}

/**
 * Why the registry's topic `here` may lack ids of the source's topic `there`, or null. Schemas that were registered here
 * after a promotion do no harm as long as the source has registered none: no copied record has their ids.
 */
export async function registryRefusal(
  image: MetadataImage,
  here: Topic,
  there: SourceTopic,
  { source, sourceClusterId }: { readonly source: Source; readonly sourceClusterId: string | null }
): Promise<string | null> {
  if (isCopyOfSource(image, here, sourceClusterId)) return null
  const promotion = mirrorsOf(image)
    .filter(each => each.sourceClusterId === sourceClusterId)
    .flatMap(each => promotedTable(each.name).entry(here.name).read(image) ?? [])
    .filter(each => each.topicId === here.topicId && each.sourceTopicId === there.topicId)
    .sort((a, b) => b.promotedMs - a.promotedMs)[0]
  if (promotion === undefined) return OWN_SCHEMAS
  if (promotion.ends?.[0] === (await registryEndAt(source, here.name, there))) return null
  return `the source may have schemas that topic ${here.name} lacks since its promotion; copy them with 'moldau schema import', and then give --no-schemas`
}

/** A registry uses only the first partition. */
async function registryEndAt(source: Source, name: string, { partitions }: SourceTopic): Promise<Offset> {
  const leader = source.brokers.get(partitions.find(each => each.partitionIndex === 0)?.leaderId ?? -1)
  if (leader === undefined) throw new MoldauError('ERR_REQUEST_FAILED', `${name}-0 has no leader in the source`)
  const topics = [{ name, partitions: [{ partitionIndex: 0, timestamp: LATEST }] }]
  const response = await source
    .linkTo(leader)
    .send(listOffsets, { replicaId: -1, isolationLevel: 0, topics }, { upTo: LIST_OFFSETS_UP_TO })
  const answer = response.topics[0]?.partitions[0]
  checkAnswer(answer?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `${name}-0`)
  return answer!.offset
}
