// Carries out what `moldau mirror` asks of a broker.

import type { BrokerMirrors, MirrorRequest, Preview, SourceProperties } from '../../../protocol/calls/mirror.ts'
import type { Mirror, MirrorSettings, TopicEnds } from '../../../protocol/calls/mirror-description.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { clusterIdOf } from '../../../replication/controller/activation.ts'
import type { SoftDeletion } from '../../../replication/controller/deletions/soft-deleted-entries.ts'
import { type Login, type MirrorChange, newMirrorRefusal } from '../../../replication/controller/mirrors/mirrors.ts'
import { isPromoted, mirrorOf, secretsOf } from '../../../replication/metadata/mirror-state.ts'
import { usesSasl } from '../../config/endpoints.ts'
import type { JobState } from '../backup/jobs.ts'
import type { Mirrors } from './mirrors.ts'
import type { MirrorParts } from './parts.ts'
import type { Matcher } from './patterns.ts'
import { readAcls } from './rounds/acls.ts'
import { KnownSettings } from './rounds/known-settings.ts'
import { releaseNote, wantsSchemas } from './rounds/registry.ts'
import { planTopics, registryTopic } from './rounds/topic-plan.ts'
import { skipSchemaIds, skipUnknownSchemaIds } from './schema-ids.ts'
import { seal, unseal } from './source/secrets.ts'
import { Source, type SourceMetadata } from './source/source.ts'
import { change, takeStep } from './steps.ts'

type Request<Action> = Extract<MirrorRequest, { action: Action }>

const TOPICS_PER_STEP = 100

/** Throws a MoldauError. `keeping` is for the topics that the request deletes. */
export async function carryOut(
  mirrors: Mirrors,
  request: MirrorRequest,
  keeping: SoftDeletion | null = null
): Promise<Preview | BrokerMirrors | JobState> {
  const { parts } = mirrors
  if (request.action === 'create') return await create(mirrors, request)
  const { name } = request
  const mirror = name === null ? null : mirrorOf(parts.metadata.image, name)
  if (name !== null && mirror === null) throw new MoldauError('ERR_UNKNOWN_NAME', `there is no mirror ${name}`)
  const chosen = 'topics' in request && request.topics ? new Set(request.topics) : null
  const isChosen: Matcher = topic => chosen?.has(topic) ?? true
  if (mirror !== null) {
    if (request.action === 'verify') return await verify(mirrors, mirror, request, isChosen)
    if (request.action === 'update') return await update(mirrors, mirror, request)
    if (request.action === 'refresh') await mirrors.running(mirror)?.refresh()
    if (request.action === 'accept-losses') await take(parts, mirror, { kind: 'accept-losses' })
    if (request.action === 'promote') await promote(mirrors, mirror, request.ends ?? [])
    if (request.action === 'promote-topics') await promoteTopics(mirrors, mirror, request.ends)
    if (request.action === 'delete') await remove(parts, mirror, request.deletesTopics, keeping)
  }
  return {
    nodeId: parts.nodeId,
    mirrors: mirrors.reports(isChosen).filter(each => name === null || each.mirror.name === name)
  }
}

async function create(
  mirrors: Mirrors,
  { name, settings, properties, validateOnly }: Request<'create'>
): Promise<Preview> {
  const { parts } = mirrors
  const { metadata, random, clock, logger } = parts
  const present = mirrorOf(metadata.image, name)
  if (present === null) refuse([newMirrorRefusal(metadata.image, parts.voters())])
  else if (!isRepeated(parts, present, settings, properties))
    refuse([`mirror ${name} exists already; change it with 'moldau mirror update', or delete it`])
  const preview = await look(mirrors, name, settings, properties, present?.sourceClusterId ?? null)
  if (validateOnly || present !== null) return preview
  const { secrets, security } = loginOf(parts, properties)
  const { sourceClusterId } = preview
  const mirror = {
    name,
    id: random.uuid(),
    settings,
    sourceClusterId,
    security,
    createdMs: Math.floor(clock.nowMs()),
    promotedMs: -1
  }
  refuse(await takeStep(parts, { kind: 'create', mirror, secrets }))
  if (preview.topics.every(each => each.name !== registryTopic(parts))) await skipUnknownSchemaIds(parts, mirror)
  logger.info({ mirror: name, sourceClusterId }, 'mirror-created')
  return preview
}

function isRepeated(
  parts: MirrorParts,
  mirror: Mirror,
  settings: MirrorSettings,
  properties: SourceProperties
): boolean {
  const textOf = (object: object): string => JSON.stringify(Object.entries(object).sort())
  return (
    !isPromoted(mirror) &&
    textOf(mirror.settings) === textOf(settings) &&
    textOf(storedProperties(parts, mirror)) === textOf(properties)
  )
}

async function update(
  mirrors: Mirrors,
  mirror: Mirror,
  { settings, properties, movedTopics }: Request<'update'>
): Promise<Preview> {
  const { parts } = mirrors
  const { name, sourceClusterId } = mirror
  if (isPromoted(mirror)) refuse([`mirror ${name} is promoted`])
  // Otherwise, whoever may change a mirror could have its password sent to a host of their choice.
  const hasLogin = usesSasl(mirror.security.split(' ')[0]!)
  const isMoved = settings.from !== undefined && JSON.stringify(settings.from) !== JSON.stringify(mirror.settings.from)
  if (isMoved && hasLogin && properties === null)
    refuse(['the stored credentials are not sent to other addresses; give --config again'])
  const choice = settings.copiesSchemas === undefined ? {} : { omitsSchemas: !settings.copiesSchemas }
  const preview =
    isMoved || properties !== null || movedTopics
      ? await look(
          mirrors,
          name,
          { ...mirror.settings, ...settings, ...choice },
          properties ?? storedProperties(parts, mirror),
          movedTopics ? null : sourceClusterId
        )
      : { sourceClusterId, topics: [], notes: [] }
  await take(parts, mirror, {
    kind: 'update',
    settings: { ...settings, ...choice },
    login: properties && loginOf(parts, properties)
  })
  if (movedTopics) await moveSource(mirrors, mirror, preview.sourceClusterId, movedTopics)
  const registry = registryTopic(parts)
  const isWanted = wantsSchemas({ ...mirror.settings, ...settings, ...choice }, registry)
  if (isWanted || !mirrors.topicsOf(name).has(registry)) return preview
  return { ...preview, notes: [...new Set([...preview.notes, releaseNote(mirror, registry)])] }
}

/** The next round takes the new ids of the topics. Their leaders compare the last batches before they go on. */
async function moveSource(
  mirrors: Mirrors,
  mirror: Mirror,
  sourceClusterId: string,
  names: readonly string[]
): Promise<void> {
  if (sourceClusterId === mirror.sourceClusterId) return
  const own = mirrors.topicsOf(mirror.name)
  for (const copy of names.flatMap(each => own.get(each) ?? [])) {
    const { name, topicId, partitions } = copy.topic
    const topic = { name, settings: copy.settings, partitionCount: partitions.length, sourceTopicId: ZERO_UUID }
    await take(mirrors.parts, mirror, { kind: 'follow-topic', topicId, topic })
  }
  await take(mirrors.parts, mirror, { kind: 'new-source', sourceClusterId })
}

function verify(mirrors: Mirrors, mirror: Mirror, request: Request<'verify'>, isChosen: Matcher): Promise<JobState> {
  const running = mirrors.running(mirror)
  if (isPromoted(mirror)) refuse([`mirror ${mirror.name} is promoted, and has no connection to its source`])
  if (running === undefined) throw new MoldauError('ERR_CLOSED', 'the broker is starting or stopping')
  return mirrors.verifications.ask(request.jobId, async job =>
    (await import('./verify/verify.ts')).verifyMirror(running, isChosen, request, job)
  )
}

async function promote(mirrors: Mirrors, mirror: Mirror, ends: TopicEnds): Promise<void> {
  const { parts } = mirrors
  const nowMs = Math.floor(parts.clock.nowMs())
  await skipSchemaIds(mirrors, mirror, ends)
  await take(parts, mirror, { kind: 'promote', nowMs })
  if (!isPromoted(mirror)) parts.logger.info({ mirror: mirror.name }, 'mirror-promoted')
  // Only a reversal needs the ends.
  for (const topics of inSteps(ends)) await change(parts, mirror, { kind: 'promote-topics', topics, nowMs })
}

async function promoteTopics(mirrors: Mirrors, mirror: Mirror, ends: TopicEnds): Promise<void> {
  const { parts } = mirrors
  // The source goes on giving ids, which arrive in the records of the topics that are still copied.
  if (ends.some(([name]) => name === registryTopic(parts))) await skipSchemaIds(mirrors, mirror, [])
  for (const topics of inSteps(ends)) {
    await take(parts, mirror, { kind: 'promote-topics', topics, nowMs: Math.floor(parts.clock.nowMs()) })
    parts.logger.info({ mirror: mirror.name, topics: topics.map(([name]) => name) }, 'mirror-promoted')
  }
}

function* inSteps(ends: TopicEnds): Generator<TopicEnds> {
  for (let at = 0; at < ends.length; at += TOPICS_PER_STEP) yield ends.slice(at, at + TOPICS_PER_STEP)
}

async function remove(
  parts: MirrorParts,
  mirror: Mirror,
  deletesTopics: boolean,
  keeping: SoftDeletion | null
): Promise<void> {
  while (mirrorOf(parts.metadata.image, mirror.name)?.id === mirror.id)
    await take(parts, mirror, { kind: 'delete', deletesTopics, keeping })
  parts.logger.info({ mirror: mirror.name }, 'mirror-deleted')
}

async function look(
  mirrors: Mirrors,
  name: string,
  settings: MirrorSettings,
  properties: SourceProperties,
  clusterId: string | null
): Promise<Preview> {
  const { parts } = mirrors
  const source = await Source.open({
    name,
    from: settings.from,
    clusterId,
    properties,
    network: parts.network,
    clock: parts.clock
  })
  try {
    const metadata = await source.metadata(null).catch(error => withAdvice(error, properties))
    if (isOwnCluster(parts, metadata))
      refuse(['the source is this cluster itself; --from names the source, and -b the target'])
    const own = mirrors.topicsOf(name)
    const plan = await planTopics(
      { parts, mirror: { name, settings }, source, known: new KnownSettings(parts, 'TOPIC'), topics: () => own },
      metadata
    )
    const isNew = mirrorOf(parts.metadata.image, name) === null && !settings.isReverse
    if (isNew) refuse(plan.obstacles.filter(each => each.topic === registryTopic(parts)).map(each => each.text))
    const acls = settings.copiesAcls ? await readAcls(source) : []
    if (typeof acls === 'string') refuse([acls])
    const copied = Array.from(own.values(), ({ topic }) => ({
      name: topic.name,
      partitionCount: topic.partitions.length
    }))
    const planned = [...plan.created, ...plan.reversed.map(each => each.topic)]
    const topics = [...copied, ...planned.map(({ name, partitionCount }) => ({ name, partitionCount }))]
    return {
      sourceClusterId: metadata.clusterId ?? '',
      topics,
      notes: [...plan.obstacles.map(each => each.text), ...plan.notes]
    }
  } finally {
    source.close()
  }
}

/** A listener that expects TLS or a login closes the connection without a reason. */
function withAdvice(error: unknown, properties: SourceProperties): never {
  if (!isFailure(error, 'ERR_DISCONNECTED') || isFailure(error.cause, 'ERR_REFUSED')) throw error
  const advice = `the brokers must reach the source, and --config must have its security.protocol (here: ${protocolOf(properties)})`
  throw new MoldauError(error.code, `${error.message}; ${advice}`)
}

/** The id alone does not tell, because many clusters are formatted with the id from the same example. */
function isOwnCluster({ metadata: { image } }: MirrorParts, { clusterId, brokers }: SourceMetadata): boolean {
  const isOwn = ({ nodeId, host, port }: SourceMetadata['brokers'][number]) =>
    image.brokers
      .get(nodeId)
      ?.endPoints.some(each => each.port === port && (each.host === host || brokers.length === 1))
  return clusterId === clusterIdOf(image) && brokers.every(isOwn)
}

function protocolOf(properties: SourceProperties): string {
  return (properties['security.protocol'] ?? 'PLAINTEXT').toUpperCase()
}

function loginOf({ config, random }: MirrorParts, properties: SourceProperties): Login {
  const protocol = protocolOf(properties)
  return {
    security: usesSasl(protocol) ? `${protocol} ${properties['sasl.mechanism']}` : protocol,
    secrets: seal(properties, config.get('moldau.mirror.secret') ?? '', random)
  }
}

function storedProperties({ metadata, config }: MirrorParts, { name }: Mirror): SourceProperties {
  return unseal(secretsOf(metadata.image, name)!, config.get('moldau.mirror.secret') ?? '')
}

async function take(parts: MirrorParts, mirror: Mirror, wanted: MirrorChange): Promise<void> {
  refuse(await change(parts, mirror, wanted))
}

function refuse([refusal]: readonly (string | null)[]): void {
  if (refusal) throw new MoldauError('ERR_REQUEST_FAILED', refusal)
}
