// The conclusions of `moldau move-in check` and `moldau move-in status` from a survey.
import { levelRefusals } from '../../../broker/startup/check-data.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { type Cluster, type Node, nodesText, type Remark } from './cluster.ts'
import { outages, remainingOrder, type Target, troubles } from './readiness.ts'
import { brokerRemarks, topicRemarks } from './settings.ts'
import {
  LEVEL_WITH_DIRECTORIES,
  LEVEL_WITH_REGISTERED_CONTROLLERS,
  OLDEST_LEVEL_BESIDE,
  oldestReleaseFor,
  releaseOf
} from './versions.ts'

interface Remarks {
  readonly obstacles: readonly Remark[]
  readonly warnings: readonly Remark[]
}

export interface Check extends Remarks {
  /** 'none': all nodes run moldau. 'unknown': the user may not see the nodes. */
  readonly way: 'node by node' | 'mirror' | 'none' | 'unknown'
  readonly order: readonly BrokerId[]
  readonly steps: readonly string[]
}

export interface Status extends Remarks {
  /** The node to change next; null if all run the target. It may stop only if there is no obstacle. */
  readonly next: BrokerId | null
  readonly isDone: boolean
}

/** Services whose nodes their customers cannot replace. */
const HOSTED =
  /\.(kafka(-serverless)?\.[\w-]+\.amazonaws\.com(\.cn)?|confluent\.cloud|servicebus\.windows\.net|aivencloud\.com|redpanda\.com|managedkafka\.[\w.-]+\.cloud\.goog|db\.ondigitalocean\.com|eventstreams\.cloud\.ibm\.com)$/i
const RAISE = "raise it with Kafka's 'kafka-features upgrade --release-version 3.9'"

/** `connection` is the flags with which the steps reach this cluster. */
export function check(cluster: Cluster, connection: string): Check {
  const order = remainingOrder(cluster, 'moldau')
  const remarks = [...kindRemarks(cluster), ...permissionsRemarks(cluster)]
  if (order.length > 0) {
    const advice = '; or accept that pause'
    const pauses = outages(cluster, order).map(each => ({ ...each, advice: each.advice + advice }))
    remarks.push(
      ...versionRemarks(cluster),
      ...remarksOnKafka3(cluster),
      ...brokerRemarks(cluster),
      ...topicRemarks(cluster)
    )
    remarks.push(...pauses, ...troubles(cluster))
  }
  if (remarks.some(each => each.needsMirror))
    return { ...split(remarks), way: 'mirror', order: [], steps: MIRROR_STEPS }
  const noWay = cluster.nodes.length === 0 ? 'unknown' : 'none'
  if (order.length === 0) return { ...split(remarks), way: noWay, order: [], steps: [] }
  const steps = stepsFor(order, connection)
  return { ...split(remarks), way: 'node by node', order: order.map(each => each.nodeId), steps }
}

export function status(cluster: Cluster, target: Target): Status {
  const [next] = remainingOrder(cluster, target)
  const remarks = [...kindRemarks(cluster), ...permissionsRemarks(cluster), ...troubles(cluster)]
  if (next !== undefined) {
    remarks.push(...outages(cluster, [next]).map(each => ({ ...each, isWarning: true as const })))
    if (target === 'moldau') remarks.push(...versionRemarks(cluster))
    else remarks.push(...backRemarks(cluster))
  }
  const unknown = cluster.nodes.filter(each => each.isRunning && each.program === 'unknown')
  if (unknown.length > 0 && (target === 'kafka' || next?.program === 'unknown'))
    remarks.push({
      text: `cannot determine whether Kafka or moldau runs on ${nodesText(unknown, 'controller')}`,
      isWarning: true
    })
  const found = split(remarks)
  return { ...found, next: next?.nodeId ?? null, isDone: next === undefined && found.obstacles.length === 0 }
}

function split(remarks: readonly Remark[]): Remarks {
  const plain = ({ text, advice }: Remark): Remark => (advice === undefined ? { text } : { text, advice })
  return {
    obstacles: remarks.filter(each => !each.isWarning).map(plain),
    warnings: remarks.filter(each => each.isWarning).map(plain)
  }
}

function kindRemarks({ mode, hosts }: Cluster): Remark[] {
  const hosted = hosts.find(each => HOSTED.test(each))
  const needsMirror = true
  if (hosted !== undefined)
    return [{ text: `${hosted} is a hosted service, whose nodes cannot be replaced`, needsMirror }]
  if (mode === 'zookeeper') {
    const advice = 'to move node by node, migrate to KRaft with Kafka 3.9 first'
    return [{ text: 'the cluster runs in ZooKeeper mode', advice, needsMirror }]
  }
  const text = 'the cluster shows no metadata quorum: it is a hosted service, a proxy, or not Kafka 3.9 or later'
  return mode === 'other' ? [{ text, needsMirror }] : []
}

function permissionsRemarks({ lackingPermissions }: Cluster): Remark[] {
  const advice =
    "authenticate as an administrator with --config FILE; if a provider runs the cluster, use 'moldau mirror'"
  return lackingPermissions.map(permission => ({
    text: `not all was checked: this user lacks the permission ${permission}`,
    advice
  }))
}

function versionRemarks({ nodes, levels }: Cluster): Remark[] {
  const isOld = ({ program, newestLevel }: Node) => program === 'kafka' && (newestLevel ?? 0) < OLDEST_LEVEL_BESIDE
  const old = nodes.filter(isOld)
  const needsMirror = true
  if (old.length > 0) {
    const text = `Kafka ${old[0]!.version} on ${nodesText(old)} is too old to be in one cluster with moldau`
    return [
      {
        text,
        advice: `to migrate node by node, upgrade to ${releaseOf(OLDEST_LEVEL_BESIDE)} or later first`,
        needsMirror
      }
    ]
  }
  const later = 'to migrate node by node, lower the level where Kafka allows it, or use a later moldau'
  const found: Remark[] = levelRefusals(levels).map(text => ({ text, advice: later, needsMirror }))
  const level = levels.get('metadata.version') ?? 0
  const low = `metadata.version is that of Kafka ${releaseOf(level)}`
  const withSeveral = nodes.filter(each => (each.directories?.count ?? 0) > 1)
  if (level < LEVEL_WITH_DIRECTORIES && withSeveral.length > 0)
    found.push({ text: `${low}, too low for the multiple log directories of ${nodesText(withSeveral)}`, advice: RAISE })
  if (level < LEVEL_WITH_REGISTERED_CONTROLLERS && nodes.some(each => !each.isBroker))
    found.push({
      text: `${low}, at which separate controllers do not report whether they run Kafka or moldau`,
      advice: RAISE
    })
  return found
}

/** moldau behaves like Kafka 4, which has dropped some things. */
function remarksOnKafka3({ nodes }: Cluster): Remark[] {
  const these = nodes.filter(each => each.program === 'kafka' && each.newestLevel === OLDEST_LEVEL_BESIDE)
  if (these.length === 0) return []
  const old = {
    text: 'clients older than Kafka 2.1 do not work with moldau, as with Kafka 4',
    isWarning: true
  } as const
  const early = these.filter(({ settings }) =>
    settings.some(
      ({ name, value }) => name === 'group.coordinator.rebalance.protocols' && /consumer|share/i.test(value ?? '')
    )
  )
  if (early.length === 0) return [old]
  const text = `${nodesText(early, 'broker')}: group.coordinator.rebalance.protocols has the early access of Kafka 3.9 on`
  return [
    old,
    { text, advice: 'move its groups to the classic protocol and remove the setting, or upgrade to Kafka 4' }
  ]
}

function backRemarks({ ownFeatures, ownsStore, levels }: Cluster): Remark[] {
  const needed = `the levels of the cluster's features need Kafka ${oldestReleaseFor(levels)} or later`
  const ending =
    'backups to the object store stop when the first Kafka node joins; after a later migration, use a new prefix'
  const warnings = [needed, ...(ownsStore ? [ending] : [])].map(text => ({ text, isWarning: true as const }))
  return [...ownFeatures.map(text => ({ text })), ...warnings]
}

export function rolesOf({ isBroker, isVoter, isActiveController }: Node): string[] {
  return [
    ...(isBroker ? ['broker'] : []),
    ...(isVoter ? [isActiveController ? 'active controller' : 'controller'] : [])
  ]
}

function stepsFor(order: readonly Node[], connection: string): string[] {
  const wait = ['moldau move-in status', connection, '--wait 30m'].filter(each => each !== '').join(' ')
  return [
    "On each node, run 'moldau check-data server.properties'. It only reads, and sees the files that this check cannot.",
    ...order.map(
      node =>
        `Node ${node.nodeId} (${rolesOf(node).join(', ')}): shut down Kafka gracefully, run 'moldau start server.properties', then '${wait}'.`
    ),
    "Raise no feature level for as long as you may want to roll back with 'moldau move-in status --back'."
  ]
}

const MIRROR_STEPS = [
  'Start a new moldau cluster.',
  "There, run 'moldau mirror create NAME --from HOST:PORT --topics PATTERN', with the address of this cluster.",
  "When 'moldau mirror status NAME' shows little lag, stop the clients, and run 'moldau mirror promote NAME'.",
  'Start the clients with the new address.'
]
