// A cluster in memory for the controller's tests. It consists of an image, settings that can be changed, and functions
// that apply decisions.

import assert from 'node:assert/strict'
import { ErrorCode } from '../../../protocol/errors.ts'
import { decideActivation, OWN_FEATURES } from '../../../replication/controller/activation.ts'
import { decideHeartbeat, decideRegisterBroker } from '../../../replication/controller/brokers/brokers.ts'
import { type Decision, isActive, type Rules } from '../../../replication/controller/decision.ts'
import type { LogEnd } from '../../../replication/controller/elections/best-log.ts'
import { decideLeaderless, needsElection } from '../../../replication/controller/elections/leaderless.ts'
import { METADATA_VERSION } from '../../../replication/controller/features/features.ts'
import { decideCreateTopics } from '../../../replication/controller/topics/topics.ts'
import { MetadataImage } from '../../../replication/metadata/image.ts'
import { SINCE_PREVIOUS_RELEASE } from '../../../replication/metadata/programs.ts'
import { seededRandom } from '../../harness/random.ts'

export const CLUSTER_ID = 'cluster-of-this-test-00'

export interface ControllerState {
  readonly image: MetadataImage
  readonly rules: Rules
  /** The end offset of the metadata log. Each record has one offset. */
  endOffset: number
}

export function cluster(brokerIds: readonly number[], rules: Partial<Rules> = {}): ControllerState {
  const made: ControllerState = {
    image: new MetadataImage(),
    endOffset: 0,
    rules: {
      random: seededRandom(),
      numPartitions: 2,
      defaultReplicationFactor: 1,
      deleteTopicEnable: true,
      voters: [],
      isCombined: true,
      hasRoom: () => true,
      isRefused: () => false,
      isDegraded: () => false,
      isKeptOutOfIsr: () => false,
      loadOf: () => 0,
      minInsyncReplicas: overrides => Number(overrides.get('min.insync.replicas') ?? 1),
      mayElectUnclean: overrides => overrides.get('unclean.leader.election.enable') === 'true',
      configRefusal: (_type, _name, configs) => (configs.has('bad') ? 'bad is not good' : null),
      listDefault: (_type, name) => (name === 'cleanup.policy' ? 'delete' : null),
      ...rules
    }
  }
  run(
    made,
    decideActivation(made.image, {
      nodeId: 100,
      incarnationId: made.rules.random.uuid(),
      isBroker: true,
      controllerEndPoints: [],
      minInsyncReplicas: 1,
      newClusterId: () => CLUSTER_ID,
      bootstrap: [],
      commonLevel: METADATA_VERSION
    })
  )
  for (const brokerId of brokerIds) {
    register(made, brokerId)
    heartbeat(made, brokerId)
  }
  return made
}

/** Applies the records of a decision and returns its response. */
export function run<T>(on: ControllerState, { records, response }: Decision<T>): T {
  for (const record of records) on.image.apply(record)
  on.endOffset += records.length
  return response
}

export function registration(
  brokerId: number,
  o: {
    incarnationId?: string
    previousBrokerEpoch?: number
    rack?: string | null
    machine?: string
    directory?: string
  } = {}
) {
  const { rack = null, previousBrokerEpoch = -1, incarnationId = idOf(`first life of ${brokerId}`) } = o
  return {
    brokerId,
    clusterId: CLUSTER_ID,
    incarnationId,
    rack,
    machine: o.machine ?? null,
    nameRules: 0,
    previousBrokerEpoch,
    isMigratingZkBroker: false,
    listeners: [{ name: 'PLAINTEXT', host: `host-${brokerId}`, port: 9092, securityProtocol: 0 }],
    features: [...OWN_FEATURES, SINCE_PREVIOUS_RELEASE],
    logDirs: [o.directory ?? directoryOf(brokerId)]
  }
}

/** A uuid that begins with a readable text. */
export const idOf = (text: string): string => Buffer.from(text.padEnd(16).slice(0, 16)).toString('base64url')
export const directoryOf = (brokerId: number): string => idOf(`directory of ${brokerId}`)

export function register(
  on: ControllerState,
  brokerId: number,
  o: Parameters<typeof registration>[1] = {},
  hasSession = false
) {
  const facts = { clusterId: CLUSTER_ID, endOffset: on.endOffset, hasSession }
  const response = run(on, decideRegisterBroker(on.image, registration(brokerId, o), facts, on.rules))
  if (response.errorCode === ErrorCode.NONE) {
    assert.equal(on.image.brokers.get(brokerId)?.brokerEpoch, response.brokerEpoch)
  }
  return response
}

export function heartbeat(
  on: ControllerState,
  brokerId: number,
  o: {
    wantFence?: boolean
    wantShutDown?: boolean
    offset?: number
    othersOffset?: number
    shutdownOffset?: number
    isFull?: boolean
    unreadable?: readonly string[]
    isRefused?: boolean
    leaderEpochs?: number[]
    cordoned?: string[]
  } = {}
) {
  const request = {
    brokerId,
    brokerEpoch: on.image.brokers.get(brokerId)?.brokerEpoch ?? -1,
    currentMetadataOffset: o.offset ?? on.endOffset - 1,
    wantFence: o.wantFence ?? false,
    wantShutDown: o.wantShutDown ?? false,
    offlineLogDirs: [],
    cordonedLogDirs: o.cordoned ?? null,
    load: 0,
    metadataBytesMax: 0,
    logEnds: null,
    clockMs: 0,
    fullLogDirs: o.isFull ? [directoryOf(brokerId)] : [],
    unreadableReplicas: (o.unreadable ?? []).map(topicId => ({
      topicId,
      partitions: [0],
      leaderEpochs: o.leaderEpochs ?? [],
      isRefused: o.isRefused ?? false
    }))
  }
  const others = { othersOffset: o.othersOffset ?? Number.POSITIVE_INFINITY, shutdownOffset: o.shutdownOffset ?? null }
  return run(on, decideHeartbeat(on.image, request, others, on.rules))
}

type LogOf = (brokerId: number, topic: string) => LogEnd | undefined

/** The elections that the controller holds by itself, after the active brokers have answered. By default, all logs are
 *  equal. */
export function decideElections(
  { image, rules }: ControllerState,
  logOf: LogOf = () => ({ lastEpoch: 0, endOffset: 1 })
): Decision<null> {
  const records = [...image.topicsById.values()].flatMap(topic => {
    const answers = new Map(
      [...image.brokers.values()].filter(isActive).flatMap(({ brokerId, brokerEpoch }) => {
        const log = logOf(brokerId, topic.name)
        return log ? [[brokerId, { ...log, brokerEpoch }] as const] : []
      })
    )
    return [...topic.partitions.keys()]
      .filter(partitionId => needsElection(image, topic, partitionId, rules))
      .flatMap(partitionId => decideLeaderless(image, { topic, partitionId, answers, isRequested: false }, rules))
  })
  return { records, response: null }
}

export function electLeaderless(on: ControllerState, logOf?: LogOf): void {
  run(on, decideElections(on, logOf))
}

/** A cluster with a topic `a` that has one partition on these replicas. */
export function withTopic(
  brokerIds: number[],
  replicas: number[],
  configs: Record<string, string> = {}
): ControllerState {
  const on = cluster(brokerIds)
  const topic = {
    name: 'a',
    numPartitions: -1,
    replicationFactor: -1,
    assignments: [{ partitionIndex: 0, brokerIds: replicas }],
    configs: Object.entries(configs).map(([name, value]) => ({ name, value }))
  }
  run(on, decideCreateTopics(on.image, { topics: [topic], validateOnly: false }, on.rules))
  return on
}

export const partition = (on: ControllerState) =>
  on.image.topicsByName.get('a')?.partitions[0] ?? assert.fail('no partition')

type Features = ReturnType<typeof registration>['features']

/** What Kafka 4.4 supports: the same as moldau, without marks and in another order. */
export const KAFKA_FEATURES: Features = OWN_FEATURES.toSorted((a, b) => a.name.localeCompare(b.name))

/** Registers a new process of a broker that lists these features. */
export function restartAs(on: ControllerState, brokerId: number, features: Readonly<Features>) {
  const request = { ...registration(brokerId, { incarnationId: on.rules.random.uuid() }), features: [...features] }
  const facts = { clusterId: CLUSTER_ID, endOffset: on.endOffset, hasSession: false }
  return run(on, decideRegisterBroker(on.image, request, facts, on.rules))
}
