// Checks for partitions that refuse requests now, or would refuse them after one more failure.

import { listed } from '../../../protocol/listing.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { plural } from '../quantities.ts'
import type { Remote } from '../requests/remote.ts'
import { allPartitions, type PartitionInfo, type TopicInfo, topicsOf } from '../requests/topics.ts'
import { intolerance, type Minimums, minimumsOf } from '../write-tolerance.ts'
import { isOut, type NodeState, type Nodes } from './conditions.ts'
import { type Finding, unchecked } from './finding.ts'
import { checkRoom, leaderFindings } from './growth.ts'
import { type Survey, statusesOf } from './observations.ts'

interface Named extends PartitionInfo {
  readonly name: string
  readonly topic: string
}

export async function checkPartitions(
  remote: Remote,
  found: Nodes & { readonly survey: Survey }
): Promise<readonly Finding[]> {
  // Internal topics are sorted last, because a finding names only the first few partitions.
  const topics = [...(await topicsOf(remote, null))].sort((a, b) => Number(a.isInternal) - Number(b.isInternal))
  const all = allPartitions(topics).map(each => ({ ...each, name: `${each.topic}-${each.partition}` }))
  if (!found.hasController) return withoutController(all, found.nodes)
  const behind = all.filter(each => each.isr.length < each.replicas.length)
  const minimum = await minimumsOf(remote, topics)
  const full = statusesOf(found.survey).flatMap(each => (each.fullDirectories.length > 0 ? [each.nodeId] : []))
  const placement = await remote.any(describeCluster, { includePlacement: true })
  const machines = new Set(placement.brokers.map(each => each.machine ?? each.brokerId)).size
  const withoutRoom = await checkRoom(remote, all, placement)
  // The advice for a single replica would fill the disks that have no room.
  const waiting = new Set(withoutRoom.flatMap(each => each.about?.topics ?? []))
  const others = topics.filter(each => !waiting.has(each.name))
  return [
    ...partitionFindings({ all, behind, topics: others, minimum, nodes: found.nodes, full, machines }),
    ...withoutRoom,
    ...leaderFindings(all)
  ]
}

interface Observed {
  readonly all: readonly Named[]
  readonly behind: readonly Named[]
  readonly topics: readonly TopicInfo[]
  readonly minimum: Minimums
  readonly nodes: readonly NodeState[]
  /** The brokers with a full disk. */
  readonly full: readonly number[]
  /** The number of machines with a running broker. */
  readonly machines: number
}

/** Partitions whose leader has gone, and for which the metadata name no other. A leader that is only silent may still
 *  serve other clients. */
function stranded(all: readonly Named[], nodes: readonly NodeState[]): readonly Finding[] {
  const out = nodes.filter(each => isOut(each) && all.some(({ leader }) => leader === each.id))
  const affected = all.filter(({ leader }) => out.some(each => each.id === leader))
  const names = affected.map(each => each.name)
  const what = out.every(each => each.condition === 'down')
    ? 'is down, so neither writes nor reads succeed'
    : 'does not respond'
  const text = `${plural(names.length, 'partition')} with a leader that ${what}: ${listed(names)}`
  return names.length === 0
    ? []
    : [
        {
          level: 'problem',
          text,
          about: about(
            affected,
            out.map(each => each.id)
          )
        }
      ]
}

/** Only a controller can take a replica out of the in-sync replicas, and until then the leader waits for it. */
function withoutController(all: readonly Named[], nodes: readonly NodeState[]): readonly Finding[] {
  const out = new Set(nodes.filter(isOut).map(each => each.id))
  const affected = all.filter(({ leader, isr }) => leader >= 0 && !out.has(leader) && isr.some(id => out.has(id)))
  const names = affected.map(each => each.name)
  const text = `${plural(names.length, 'partition')} in which writes with acks=all wait for a missing replica: ${listed(names)}`
  return [
    ...stranded(all, nodes),
    ...(names.length === 0 ? [] : [{ level: 'problem', text, about: about(affected, [...out]) } as const]),
    unchecked('in-sync replicas', 'there is no controller')
  ]
}

function missingFrom(partitions: readonly Named[]): number[] {
  const ids = partitions.flatMap(({ replicas, isr, leader }) => replicas.filter(id => leader < 0 || !isr.includes(id)))
  return [...new Set(ids)].sort((a, b) => a - b)
}

function about(partitions: readonly Named[], missingBrokers = missingFrom(partitions)) {
  return { topics: [...new Set(partitions.map(each => each.topic))], missingBrokers }
}

/** Only a broker that is known to be down is to be started. */
function adviceFor(partitions: readonly Named[], nodes: readonly NodeState[], full: readonly number[]): string {
  const steps = missingFrom(partitions).flatMap(id => {
    const condition = nodes.find(each => each.id === id)?.condition ?? 'down'
    if (condition === 'down') return [`start broker ${id}`]
    if (full.includes(id)) return [`free up space on the disk of broker ${id}`]
    if (condition === 'degraded') return [`broker ${id} catches up when it is healthy`]
    return condition === 'not responding' || condition === 'cut off'
      ? [`restore network connectivity to broker ${id}`]
      : []
  })
  if (steps.length > 0) return steps.join(', ')
  const wait =
    'a replica that was just started may need some minutes to catch up; otherwise check the logs of the brokers'
  if (partitions.some(each => each.leader >= 0)) return wait
  return `${wait}; if the disks of all replicas are lost, 'moldau topic elect TOPIC --unclean' continues with what the backup has`
}

function partitionFindings({ all, behind, topics, minimum, nodes, full, machines }: Observed): readonly Finding[] {
  const findings = [...stranded(all, nodes)]
  const leaderless = behind.filter(each => each.leader < 0)
  if (leaderless.length > 0) {
    const names = listed(leaderless.map(each => each.name))
    findings.push({
      level: 'problem',
      text: `${plural(leaderless.length, 'partition')} without a leader, so neither writes nor reads succeed: ${names}`,
      advice: adviceFor(leaderless, nodes, full),
      about: about(leaderless)
    })
  }
  const refusing = behind.filter(each => each.leader >= 0 && each.isr.length < (minimum.get(each.topic)?.value ?? 1))
  if (refusing.length > 0) {
    const names = listed(refusing.map(each => each.name))
    findings.push({
      level: 'problem',
      text: `${plural(refusing.length, 'partition')} below min.insync.replicas, so writes with acks=all fail: ${names}`,
      advice: adviceFor(refusing, nodes, full),
      about: about(refusing)
    })
  }
  const others = behind.filter(each => !leaderless.includes(each) && !refusing.includes(each))
  if (others.length > 0) {
    const names = listed(others.map(each => each.name))
    findings.push({
      level: 'warning',
      text: `${plural(others.length, 'under-replicated partition')}: ${names}`,
      advice: adviceFor(others, nodes, full),
      about: about(others)
    })
  }
  // The controller takes some seconds to notice a broker that hangs.
  const missing = nodes.filter(each => isOut(each) || each.condition === 'cut off')
  const isUnnoticed = missing.some(({ id }) => all.some(each => each.isr.includes(id)))
  if (findings.length === 0 && !isUnnoticed)
    findings.push({ level: 'ok', text: `all replicas of ${plural(all.length, 'partition')} are in sync` })
  const inSync = all.filter(each => each.isr.length === each.replicas.length)
  const intolerant = intolerance(inSync, minimum, nodes.filter(each => each.isBroker).length)
  if (intolerant !== null) findings.push({ level: 'warning', ...intolerant })
  const single = topics.filter(each => each.partitions.some(({ replicas }) => replicas.length === 1))
  // Moves need all brokers.
  if (machines > 1 && nodes.every(each => !isOut(each)) && single.length > 0) {
    const factor = Math.min(3, machines)
    findings.push({
      level: 'warning',
      text: `${plural(single.length, 'topic')} with a single replica, so one failed disk loses data: ${listed(single.map(each => each.name))}`,
      advice: `run 'moldau cluster balance --replication-factor ${factor}'`
    })
  }
  return findings
}
