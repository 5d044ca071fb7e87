// Checks for partitions that refuse requests now, or would refuse them after one more failure.

import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { ofTopic, settingsOf } from '../../remote/configs.ts'
import { unlessDenied } from '../../remote/denied.ts'
import type { Remote } from '../../remote/remote.ts'
import { type PartitionInfo, type TopicInfo, topicsOf } from '../../remote/topics.ts'
import { plural } from '../quantities.ts'
import { type Finding, listed } from './finding.ts'

interface Named extends PartitionInfo {
  readonly name: string
}

export async function checkPartitions(remote: Remote): Promise<readonly Finding[]> {
  // Internal topics are sorted last, because a finding names only the first few partitions.
  const topics = [...(await topicsOf(remote, null))].sort((a, b) => Number(a.isInternal) - Number(b.isInternal))
  const { brokers } = await remote.any(describeCluster, { includePlacement: true })
  const all = topics.flatMap(({ name, partitions }) =>
    partitions.map(each => ({ ...each, name: `${name}-${each.partition}` }))
  )
  const behind = all.filter(each => each.isr.length < each.replicas.length)
  const reading = settingsOf(
    remote,
    topics
      .filter(each => each.partitions.some(({ isr, replicas }) => isr.length < replicas.length))
      .map(each => ofTopic(each.name)),
    ['min.insync.replicas']
  )
  const settings = await unlessDenied(reading, null)
  const minimum = new Map(
    topics
      .filter(each => each.partitions.some(({ isr, replicas }) => isr.length < replicas.length))
      .map((each, index) => [each.name, Number(settings?.[index]?.[0]?.value ?? 1)])
  )
  const running = new Set(brokers.map(each => each.brokerId))
  const machines = new Set(brokers.map(each => each.machine ?? each.brokerId)).size
  return partitionFindings({ all, behind, topics, minimum, running, machines })
}

interface Observed {
  readonly all: readonly Named[]
  readonly behind: readonly Named[]
  readonly topics: readonly TopicInfo[]
  /** min.insync.replicas by topic. */
  readonly minimum: ReadonlyMap<string, number>
  readonly running: ReadonlySet<number>
  /** The number of machines with a running broker. */
  readonly machines: number
}

export function partitionFindings({ all, behind, topics, minimum, running, machines }: Observed): readonly Finding[] {
  const findings: Finding[] = []
  const down = [...new Set(behind.flatMap(each => each.replicas.filter(id => !running.has(id))))].sort((a, b) => a - b)
  const start =
    down.length === 0 ? 'check the log output of the brokers' : `start ${down.map(id => `broker ${id}`).join(', ')}`
  const leaderless = behind.filter(each => each.leader < 0)
  if (leaderless.length > 0) {
    const names = listed(leaderless.map(each => each.name))
    findings.push({
      level: 'problem',
      text: `${plural(leaderless.length, 'partition')} without a leader, so neither writes nor reads succeed: ${names}`,
      advice: start
    })
  }
  const refusing = behind.filter(each => {
    const topic = each.name.slice(0, each.name.lastIndexOf('-'))
    return each.leader >= 0 && each.isr.length < (minimum.get(topic) ?? 1)
  })
  if (refusing.length > 0) {
    const names = listed(refusing.map(each => each.name))
    findings.push({
      level: 'problem',
      text: `${plural(refusing.length, 'partition')} below min.insync.replicas, so writes with acks=all fail: ${names}`,
      advice: start
    })
  }
  const others = behind.filter(each => !leaderless.includes(each) && !refusing.includes(each))
  if (others.length > 0) {
    const names = listed(others.map(each => each.name))
    findings.push({
      level: 'warning',
      text: `${plural(others.length, 'partition')} with a replica out of sync: ${names}`,
      advice: `${start}; a replica that was just started may need a few minutes to catch up`
    })
  }
  if (findings.length === 0)
    findings.push({ level: 'ok', text: `all replicas of ${plural(all.length, 'partition')} are in sync` })
  const single = topics.filter(each => each.partitions.some(({ replicas }) => replicas.length === 1))
  if (machines > 1 && single.length > 0) {
    const factor = Math.min(3, machines)
    findings.push({
      level: 'warning',
      text: `${plural(single.length, 'topic')} with a single replica, so one failed disk loses data: ${listed(single.map(each => each.name))}`,
      advice: `run 'moldau cluster balance --replication-factor ${factor}', and set default.replication.factor=${factor}`
    })
  }
  return findings
}
