// Keeps the registry from giving ids that clients or copied records have, and that the registry's topic lacks.
import type { Mirror, TopicEnds } from '../../../protocol/calls/mirror-description.ts'
import { ignoreFailure } from '../../../protocol/failure.ts'
import type { TimestampMs } from '../../../protocol/types.ts'
import { isPromoted, isPromotedName, mirrorsOf } from '../../../replication/metadata/mirror-state.ts'
import type { Mirrors } from './mirrors.ts'
import type { MirrorParts } from './parts.ts'
import { registryTopic } from './rounds/topic-plan.ts'
import { describeAt } from './source/settings.ts'
import type { Source } from './source/source.ts'
import { change } from './steps.ts'

/** For a new mirror that copies no schemas. Its records may have the ids of a registry that it cannot see. */
export async function skipUnknownSchemaIds(parts: MirrorParts, mirror: Mirror): Promise<void> {
  await change(parts, mirror, { kind: 'schema-failover', nowMs: mirror.createdMs })
}

/** Before the registry's topic is promoted. A refusal must not stop a failover. */
export async function skipSchemaIds(mirrors: Mirrors, mirror: Mirror, ends: TopicEnds): Promise<void> {
  const { parts } = mirrors
  const topic = registryTopic(parts)
  const isCopied = mirror.settings.copiesSchemas || mirrors.topicsOf(mirror.name).has(topic)
  if (!isCopied || isPromotedName(parts.metadata.image, mirror.name, topic)) return
  // Otherwise both registries would give id 8 after id 7, and the other mirror would copy records with the source's 8.
  const isSourceFollowed = mirrorsOf(parts.metadata.image).some(
    each => each.id !== mirror.id && each.sourceClusterId === mirror.sourceClusterId && !isPromoted(each)
  )
  const hasAll = !isSourceFollowed && ends.some(([name, known]) => name === topic && known !== null)
  const nowMs = hasAll
    ? await mirrors.running(mirror)?.source().then(lastFailoverAt).catch(ignoreFailure)
    : Math.floor(parts.clock.nowMs())
  if (nowMs) await change(parts, mirror, { kind: 'schema-failover', nowMs })
}

/** The topic shows a failover of the source only from the next new schema on. */
async function lastFailoverAt(source: Source): Promise<TimestampMs | null> {
  const described = (await describeAt(source, 'BROKER', [''])).get('')
  if (typeof described !== 'object') return null
  const ms = Number(described.find(each => each.name === 'moldau.schema.registry.failover.ms')?.value)
  return Number.isSafeInteger(ms) && ms > 0 ? ms : null
}
