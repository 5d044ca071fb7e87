// Looks at a running cluster of Apache Kafka, moldau or both. It only reads, and needs only Kafka's own requests from
// Kafka's nodes.
import { VERSION } from '../../../broker/version.ts'
import { ownFeatureText } from '../../../protocol/calls/node-reports.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ignoreFailure } from '../../../protocol/failure.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { describeLogDirs } from '../../../protocol/messages/describe-log-dirs.ts'
import { describeQuorum as describeQuorumApi } from '../../../protocol/messages/describe-quorum.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { ofTopic, type RemoteSetting, settingsOf } from '../requests/configs.ts'
import { isDenied, unlessDenied } from '../requests/denied.ts'
import type { QuorumDescription, QuorumMember } from '../requests/quorum.ts'
import { reassignmentsOf } from '../requests/reassignments.ts'
import type { Remote } from '../requests/remote.ts'
import { topicsOf } from '../requests/topics.ts'
import { quorumAfterFetches, runningVoters } from '../stop-check.ts'
import type { Cluster, Directories, Node, Topic } from './cluster.ts'
import { releaseOf } from './versions.ts'

type Described = ResponseOf<typeof describeCluster>
type Versions = ResponseOf<typeof apiVersions>

interface Answer {
  readonly described: Described
  readonly versions: Versions
  readonly directories: Directories
}

const SELF = { clientSoftwareName: 'moldau', clientSoftwareVersion: VERSION }
const OWN_FIELDS = { includeMeasures: true, includePrograms: true }
/** Only brokers in ZooKeeper mode offer this API. */
const LEADER_AND_ISR = 4
/** EndpointType.java */
const CONTROLLERS = 2
const CONTROLLER_LIMITS = { silenceMs: 1500, requestTimeoutMs: 1500, apiTimeoutMs: 1500 }

/** Without `withSettings`, only min.insync.replicas is read, so that the survey can be repeated often. */
export async function survey(remote: Remote, withSettings: boolean): Promise<Cluster> {
  const { apiKeys, finalizedFeatures } = await remote.any(apiVersions, SELF)
  const { clusterId, brokers } = await remote.metadata([])
  const offers = (key: number): boolean => apiKeys.some(each => each.apiKey === key)
  const mode = offers(LEADER_AND_ISR) ? 'zookeeper' : offers(describeQuorumApi.key) ? 'kraft' : 'other'
  const levels = new Map(finalizedFeatures.map(each => [each.name, each.maxVersionLevel]))
  const found = { clusterId: clusterId ?? '', mode, levels, hosts: brokers.map(each => each.host) } as const
  const unseen = {
    ...found,
    nodes: [],
    topics: [],
    reassignments: [],
    ownFeatures: [],
    ownsStore: false,
    lackingPermissions: []
  }
  if (mode !== 'kraft') return unseen
  const quorum = await unlessDenied(quorumAfterFetches(remote), null)
  if (quorum === null) return { ...unseen, lackingPermissions: ['Describe on the cluster'] }

  const asked = brokers.map(
    async ({ nodeId }) => [nodeId, await answerOf(remote, nodeId).catch(ignoreFailure)] as const
  )
  const answers = new Map(await Promise.all(asked))
  const lacking = new Set<string>()
  const topics = await topicsIn(remote, withSettings, lacking)
  const names = new Set(topics.map(each => each.name))
  // Metadata leaves out the topics that the user may not see, and the list of log directories does not.
  if ([...answers.values()].some(each => each?.directories.topics.some(name => !names.has(name)))) {
    if (await hasHiddenTopics(remote, answers, names)) lacking.add('Describe on all topics')
  }
  const ofMoldau = [...answers.values()].find(each => each !== null && each.described.programs.length > 0)?.described
  const known = { quorum, answers, topics, programs: ofMoldau?.programs ?? [] }
  const nodes = await Promise.all((await nodeIdsOf(remote, known)).map(id => nodeOf(remote, id, known)))
  return {
    ...found,
    nodes: withSettings ? await Promise.all(nodes.map(each => withOwnSettings(remote, each, lacking))) : nodes,
    topics,
    reassignments: await reassignmentsOf(remote),
    ownFeatures: (ofMoldau?.ownFeatures ?? []).map(ownFeatureText),
    ownsStore: ofMoldau?.ownsStore ?? false,
    lackingPermissions: [...lacking]
  }
}

/** A topic that was created or deleted a moment ago is not denied. */
async function hasHiddenTopics(remote: Remote, answers: Known['answers'], seen: ReadonlySet<string>): Promise<boolean> {
  const stored = new Set([...answers.values()].flatMap(each => each?.directories.topics ?? []))
  const { topics } = await remote.metadata([...stored].filter(name => !seen.has(name)))
  return topics.some(each => each.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED)
}

async function answerOf(remote: Remote, nodeId: BrokerId): Promise<Answer> {
  const versions = await remote.to(nodeId, apiVersions, SELF)
  const described = await remote.to(nodeId, describeCluster, OWN_FIELDS)
  const { results } = await remote.to(nodeId, describeLogDirs, { topics: null })
  const stored = results.flatMap(each => each.topics)
  const directories = {
    count: results.length,
    offline: results.filter(each => each.errorCode !== ErrorCode.NONE).map(each => each.logDir),
    isMoving: stored.some(each => each.partitions.some(partition => partition.isFutureKey)),
    topics: stored.filter(each => each.partitions.length > 0).map(each => each.name)
  }
  return { versions, described, directories }
}

async function topicsIn(remote: Remote, withSettings: boolean, lacking: Set<string>): Promise<Topic[]> {
  const topics = await topicsOf(remote, null)
  let settings: readonly (readonly RemoteSetting[])[] = []
  try {
    settings = await settingsOf(
      remote,
      topics.map(each => ofTopic(each.name)),
      withSettings ? null : [MIN_IN_SYNC]
    )
  } catch (error) {
    if (!isDenied(error)) throw error
    if (withSettings) lacking.add('DescribeConfigs on all topics')
  }
  return topics.map(({ name, partitions }, index) => {
    const all = settings[index] ?? []
    return {
      name,
      partitions,
      minInSync: Number(all.find(each => each.name === MIN_IN_SYNC)?.value ?? 1),
      settings: new Map(all.filter(each => each.isSetHere).map(each => [each.name, each.value ?? '']))
    }
  })
}

const MIN_IN_SYNC = 'min.insync.replicas'

interface Known {
  readonly quorum: QuorumDescription
  /** Of the brokers that clients are sent to. */
  readonly answers: ReadonlyMap<BrokerId, Answer | null>
  readonly topics: readonly Topic[]
  /** From the registrations, if a broker runs moldau. */
  readonly programs: Described['programs']
}

async function nodeIdsOf(remote: Remote, known: Known): Promise<{ nodeId: BrokerId; isBroker: boolean }[]> {
  // Kafka 3.9 does not list its fenced brokers, but the partitions name them.
  const { brokers } = await remote.any(describeCluster, { includeFencedBrokers: true })
  const brokerIds = new Set([
    ...known.answers.keys(),
    ...brokers.map(each => each.brokerId),
    ...known.programs.filter(each => each.isBroker).map(each => each.nodeId),
    ...known.topics.flatMap(topic => topic.partitions.flatMap(each => each.replicas))
  ])
  const ids = new Set([...brokerIds, ...known.quorum.voters.map(each => each.nodeId)])
  return [...ids].sort((a, b) => a - b).map(nodeId => ({ nodeId, isBroker: brokerIds.has(nodeId) }))
}

async function nodeOf(remote: Remote, ids: { nodeId: BrokerId; isBroker: boolean }, known: Known): Promise<Node> {
  const { nodeId, isBroker } = ids
  const { quorum, programs } = known
  const voter = quorum.voters.find(each => each.nodeId === nodeId)
  const isVoting = runningVoters(quorum).some(each => each.nodeId === nodeId && each.isRunning)
  const ofBroker = known.answers.get(nodeId) ?? null
  const registered = programs.find(each => each.nodeId === nodeId && each.isBroker === isBroker)
  const isAsked = !isBroker && voter !== undefined && isVoting && registered?.runsKafka !== true
  const answer = ofBroker ?? (isAsked ? await answerOfController(remote, voter).catch(ignoreFailure) : null)
  const own = answer?.described.measures[0]
  const supported = answer?.versions.supportedFeatures.find(each => each.name === 'metadata.version')
  const newestLevel = supported?.maxVersion ?? registered?.newestLevel ?? null
  const runsKafka = answer === null ? registered?.runsKafka : own === undefined
  return {
    nodeId,
    isBroker,
    isVoter: voter !== undefined,
    isActiveController: nodeId === quorum.leaderId,
    isRunning: (!isBroker || ofBroker !== null) && (voter === undefined || isVoting),
    isBehind: voter !== undefined && isBehind(voter, quorum),
    program: runsKafka === undefined ? 'unknown' : runsKafka ? 'kafka' : 'moldau',
    version: own?.version ?? (runsKafka && (answer || registered) ? releaseOf(newestLevel ?? 0) : null),
    newestLevel,
    directories: ofBroker?.directories ?? null,
    settings: []
  }
}

/** Kafka's controller appends a record twice a second, so a healthy voter often lacks the last one. */
const CAUGHT_UP_WITHIN_MS = 3000

function isBehind({ lag, lastCaughtUpTimestamp }: QuorumMember, { voters }: QuorumDescription): boolean {
  const nowMs = Math.max(...voters.map(each => each.lastFetchTimestamp))
  return lag > 0 && nowMs - lastCaughtUpTimestamp > CAUGHT_UP_WITHIN_MS
}

/** Works only if the controller's listener can be reached with the client's security settings. */
async function answerOfController(remote: Remote, voter: QuorumMember): Promise<Omit<Answer, 'directories'> | null> {
  if (voter.listeners.length === 0) return null
  const controller = await remote.another({ addresses: voter.listeners.slice(0, 1), ...CONTROLLER_LIMITS })
  try {
    const described = await controller.any(describeCluster, { endpointType: CONTROLLERS, includeMeasures: true })
    if (described.errorCode !== ErrorCode.NONE) return null
    return { described, versions: await controller.any(apiVersions, SELF) }
  } finally {
    controller.close()
  }
}

async function withOwnSettings(remote: Remote, node: Node, lacking: Set<string>): Promise<Node> {
  if (node.program !== 'kafka' || node.directories === null) return node
  const all = await unlessDenied(settingsOf(remote, [{ type: 'broker', name: String(node.nodeId) }]), null)
  if (all === null) lacking.add('DescribeConfigs on the cluster')
  return { ...node, settings: all?.[0]?.filter(each => each.source !== 'default') ?? [] }
}
