// Names the brokers that run but make no progress, and why. Pure.
import type { Degradation } from '../../../protocol/health.ts'
import { listed } from '../../../protocol/listing.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { ageText } from '../quantities.ts'
import { isOut, type Nodes } from './conditions.ts'
import type { Finding } from './finding.ts'
import { degradationsOf, type Health, healthOf, type Survey, statusesOf } from './observations.ts'

/** Without a verdict of the controller, a wait or a time is named from these limits on. */
const LINK_WAIT_MS = 2000
const SYNC_WAIT_MS = 3000
const SLOW_SYNC_MS = 100
/** The controller's default limit for a probe. It applies here in an outage, when no verdict may ever come. */
const PROBE_WAIT_MS = 1500

const DISK_ADVICE = 'check the disk or volume, its limits, and the log of the kernel'
const LINK_ADVICE = 'check the network and the firewalls between the brokers'

const brokers = (ids: readonly BrokerId[]): string =>
  `broker${ids.length === 1 ? '' : 's'} ${listed(ids.map(String), 8)}`

/** The verdicts of the controller, and what brokers have measured beyond them. A node that is down or silent has its own
 *  finding. */
export function degradedCauses(survey: Survey, state: Nodes): { disks: Finding[]; links: Finding[] } {
  const out = new Set(state.nodes.filter(isOut).map(each => each.id))
  const verdicts = degradationsOf(survey).filter(each => !out.has(each.brokerId))
  const isOfDisk = ({ cause }: Degradation): boolean => cause.startsWith('disk-')
  const explained = new Set([...out, ...verdicts.filter(each => !isOfDisk(each)).map(each => each.brokerId)])
  const probeLimitMs = out.size > 0 || !state.hasController ? PROBE_WAIT_MS : SYNC_WAIT_MS
  const hangs = (health: Health | undefined): boolean =>
    health !== undefined &&
    (health.oldestSyncMs >= SYNC_WAIT_MS || health.disks.some(each => each.waitMs >= probeLimitMs))
  // A broker's own measurement is newer than a verdict, which stays as it is while no controller can judge.
  const isOutdated = ({ brokerId, cause, returnsInMs }: Degradation): boolean =>
    (cause !== 'disk-hangs' || returnsInMs >= 0) && hangs(healthOf(survey, brokerId))
  const diskVerdicts = verdicts.filter(each => isOfDisk(each) && !isOutdated(each))
  const disks = diskVerdicts.map(each => ofVerdict(each, survey))
  const links = verdicts.filter(each => !isOfDisk(each)).map(each => ofVerdict(each, survey))
  for (const { nodeId } of statusesOf(survey)) {
    const health = healthOf(survey, nodeId)
    if (health === undefined) continue
    if (!diskVerdicts.some(each => each.brokerId === nodeId)) disks.push(...ofDisk(nodeId, health, hangs(health)))
    if (!explained.has(nodeId)) links.push(...ofLinks(nodeId, health, explained))
  }
  return { disks, links: [...links, ...verdicts.flatMap(verdict => ofForwardedProducers(verdict, survey))] }
}

function ofForwardedProducers({ brokerId, cause }: Degradation, survey: Survey): Finding[] {
  const clientIds = healthOf(survey, brokerId)?.forwardedProducers ?? []
  if (cause !== 'slow' || clientIds.length === 0) return []
  const names = clientIds.map(clientId => JSON.stringify(clientId)).join(', ')
  const text = `producers of stock kafkajs still write through the slow broker ${brokerId}: ${names}`
  const advice =
    "they leave when their metadata expires, by default within five minutes; restart them, or import 'moldau/kafkajs', which follows the leaders"
  return [{ level: 'warning', text, advice }]
}

function ofVerdict(verdict: Degradation, survey: Survey): Finding {
  const { brokerId, cause, leavesIsr, count, returnsInMs } = verdict
  const effect =
    'it leads only partitions that no other broker can ' +
    `lead${leavesIsr ? ', and is kept out of the in-sync replicas' : ''}`
  if (returnsInMs >= 0) {
    const what = cause.startsWith('disk-') ? 'its disk' : 'its links or its process'
    return {
      level: 'warning',
      text: `broker ${brokerId} has had trouble with ${what}${count > 1 ? ` ${count} times` : ''}, and is healthy again; ${effect}`,
      advice: `it returns in ${ageText(returnsInMs)} if it stays healthy; stop no other broker meanwhile`
    }
  }
  const { text, advice } = causeOf(verdict, survey)
  return {
    level: cause === 'disk-hangs' ? 'problem' : 'warning',
    text: `${text}; ${effect}`,
    advice: `${advice}; broker ${brokerId} returns by itself; stop no other broker meanwhile`
  }
}

function causeOf({ brokerId, cause, peers }: Degradation, survey: Survey): { text: string; advice: string } {
  const own = healthOf(survey, brokerId)
  const reasonAt = (from: BrokerId, to: BrokerId) =>
    healthOf(survey, from)?.links.find(each => each.brokerId === to)?.trouble ?? []
  const [reason] = peers.flatMap(peer => [reasonAt(brokerId, peer), reasonAt(peer, brokerId)].flat())
  const why = reason === undefined ? '' : ` (${reason})`
  switch (cause) {
    case 'disk-hangs':
      return { text: hangText(brokerId, own), advice: DISK_ADVICE }
    case 'disk-slow':
      return { text: slowText(brokerId, own), advice: DISK_ADVICE }
    case 'unreachable':
      return {
        text: `broker ${brokerId} cannot be reached by ${brokers(peers)}${why}`,
        advice: `check the firewall and the advertised address of the inter-broker listener of broker ${brokerId}`
      }
    case 'cut-off':
    case 'silent':
      return { text: `broker ${brokerId} is cut off from ${brokers(peers)}${why}`, advice: LINK_ADVICE }
    case 'slow':
      return {
        text: `broker ${brokerId} is slow to exchange messages with ${brokers(peers)}`,
        advice: 'check its CPU load, and the network latency between the brokers'
      }
    default:
      return { text: `broker ${brokerId} is degraded: ${cause}`, advice: 'check its log' }
  }
}

function hangText(brokerId: BrokerId, health: Health | undefined): string {
  const [worst] = health?.disks.toSorted((a, b) => b.waitMs - a.waitMs) ?? []
  const where = worst !== undefined && worst.waitMs > 0 ? ` in ${worst.directory}` : ''
  const detail = health ? `: an fsync${where} has been pending for ${ageText(health.oldestSyncMs)}` : ''
  return `the disk of broker ${brokerId} hangs${detail}`
}

function slowText(brokerId: BrokerId, health: Health | undefined): string {
  const [worst] = health?.disks.toSorted((a, b) => b.medianMs - a.medianMs) ?? []
  return `the disk of broker ${brokerId} is slow${worst ? `: an fsync in ${worst.directory} takes ${worst.medianMs} ms` : ''}`
}

function ofDisk(nodeId: BrokerId, health: Health, isHung: boolean): Finding[] {
  if (isHung) {
    const text = `${hangText(nodeId, health)}; writes that need it wait`
    return [{ level: 'problem', text, advice: DISK_ADVICE }]
  }
  const isSlow = health.disks.some(each => each.medianMs >= SLOW_SYNC_MS)
  return isSlow ? [{ level: 'warning', text: slowText(nodeId, health), advice: DISK_ADVICE }] : []
}

function ofLinks(nodeId: BrokerId, { links }: Health, explained: ReadonlySet<BrokerId>): Finding[] {
  const bad = links.filter(each => each.waitMs >= LINK_WAIT_MS && !explained.has(each.brokerId))
  if (bad.length === 0) return []
  const why = bad[0]?.trouble ? ` (${bad[0].trouble})` : ''
  const text = `broker ${nodeId} cannot reach ${brokers(bad.map(each => each.brokerId))}${why}; replication between them may stop`
  return [{ level: 'problem', text, advice: LINK_ADVICE }]
}
