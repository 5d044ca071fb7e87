// moldau group describe: the positions of a group, or the state of a queue, its troubles, and the causes of rebalances.
import type { Command } from 'commander'
import { andMore } from '../../../protocol/listing.ts'
import type { DeadLetterStatus } from '../../operations/dead-letters.ts'
import { type GroupReport, groupReport, type QueueReport } from '../../operations/group-report.ts'
import { isProgressGroup } from '../../operations/internal.ts'
import { ageText, plural } from '../../operations/quantities.ts'
import type { BlockedKey, QueueRange } from '../../operations/queue-status.ts'
import type { GroupMember } from '../../operations/requests/group-types.ts'
import { keyOf } from '../../operations/requests/topics.ts'
import { commandText } from '../../operations/shell-command.ts'
import {
  type ConnectionFlags,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from '../base/connection-flags.ts'
import { printFinding } from '../base/findings.ts'
import { printable, printJson, printLine, printTable } from '../base/print.ts'

interface Flags extends ConnectionFlags, OutputFlags {
  readonly rebalances?: boolean
}

const ROWS_SHOWN = 20

export function defineDescribe(command: Command): void {
  withOutput(withConnection(command))
    .description('Show the offsets, lag and members of a group or queue, and why it is stuck.')
    .argument('<GROUP...>')
    .option('--rebalances', 'also show the latest rebalances with their causes')
    .action(describe)
}

async function describe(names: readonly string[], flags: Flags): Promise<void> {
  const reports: GroupReport[] = []
  await withRemote(flags, async remote => {
    for (const name of names) reports.push(await groupReport(remote, name))
  })
  if (flags.output === 'json') return printJson(reports)
  for (const [index, report] of reports.entries()) {
    if (index > 0) printLine('')
    printGroup(report)
    const findings = report.queue?.findings ?? []
    if (report.troubles.length + findings.length > 0) printLine('')
    for (const finding of findings) printFinding(finding)
    for (const { text, advice } of report.troubles) printFinding({ level: 'warning', text, advice })
    if (flags.rebalances) printRebalances(report)
  }
}

const ageOf = (timeMs: number | null): string | null => (timeMs === null ? null : ageText(Date.now() - timeMs))

/** Returns a member's display name. The client id is prepended unless the member id already starts with the client id,
 *  as in classic groups. */
function nameOf({ instanceId, memberId, clientId }: GroupMember): string {
  return instanceId ?? (memberId.startsWith(clientId) ? memberId : `${clientId} ${memberId}`)
}

function printGroup(report: GroupReport): void {
  const { group, type, state, protocol, members, queue } = report
  const facts = [
    type === 'classic' ? '' : `${type} group`,
    state,
    plural(members.length, 'member'),
    queue ? '' : protocol,
    queue?.isOrdered ? 'ordered by key' : '',
    queue?.isPaused ? 'paused' : ''
  ]
  printLine(printable(`${group}: ${facts.filter(each => each !== '').join(', ')}`))
  if (queue === null) printPositions(report)
  else printQueue(report, queue)
  const idle = members.filter(each => each.partitions.length === 0).map(nameOf)
  if (idle.length > 0) printLine(`without partitions: ${printable(idle.join(', '))}`)
  if (type !== 'streams' || members.length === 0) return
  const tasks = members.map(each => [
    nameOf(each),
    each.tasks?.active.join(' ') || null,
    each.tasks?.standby.join(' ') || null
  ])
  printLine('')
  printTable(['MEMBER', 'ACTIVE TASKS', 'STANDBY TASKS'], tasks)
}

function printPositions({ group, members, partitions, deadLetters }: GroupReport): void {
  const names = new Map(members.map(each => [each.memberId, nameOf(each)]))
  const cells = partitions.map(({ topic, partition, committed, end, lag, nextTimestamp, memberId }) => {
    return [topic, partition, committed, end, lag, ageOf(nextTimestamp), names.get(memberId ?? '')]
  })
  if (cells.length > 0) printTable(['TOPIC', 'PARTITION', 'COMMITTED', 'END', 'LAG', 'BEHIND', 'MEMBER'], cells)
  else if (members.length === 0)
    printLine('no committed offsets; if its consumers should run, look for a crash in their log')
  if (deadLetters?.topic) printLine(`dead letters: ${deadLettersText(group, deadLetters)}`)
}

function printQueue({ group, type, members, partitions }: GroupReport, queue: QueueReport): void {
  const counts = new Map(queue.partitions.map(each => [keyOf(each), each]))
  const showsBlocked = queue.isOrdered || queue.partitions.some(each => each.blocked > 0)
  const cells = partitions.map(each => {
    const { waiting, delayed, inWork, accepted, returned, failed, blocked } = counts.get(keyOf(each)) ?? {}
    return [
      each.topic,
      each.partition,
      each.lag,
      ageOf(each.nextTimestamp),
      waiting,
      delayed,
      inWork,
      accepted,
      returned,
      failed,
      ...(showsBlocked ? [blocked] : [])
    ]
  })
  const headings = [
    'TOPIC',
    'PARTITION',
    'LAG',
    'OLDEST',
    'WAITING',
    'DELAYED',
    'IN WORK',
    'ACCEPTED',
    'RETURNED',
    'FAILED',
    ...(showsBlocked ? ['BLOCKED'] : [])
  ]
  if (cells.length > 0) printTable(headings, cells)
  if (isProgressGroup({ group, type })) printLine("This group only stores the progress of 'moldau group redrive'.")
  else if (queue.deadLetters !== null) printLine(`dead letters: ${deadLettersText(group, queue.deadLetters)}`)
  for (const refusal of new Set(queue.partitions.map(each => each.deadLetterFault))) {
    if (refusal !== null) printLine(`dead letters cannot be written, so failed records stay in the queue: ${refusal}`)
  }
  const discarded = queue.partitions.reduce((sum, each) => sum + (each.discarded?.count ?? 0), 0)
  if (discarded > 0 && !isProgressGroup({ group, type }))
    printLine(`discarded: ${plural(discarded, 'failed or deleted job')} without a dead letter`)
  if (queue.ranges.length > 0) printRanges(queue.ranges, members)
  if (queue.blockedKeys.length > 0) printBlockedKeys(queue.blockedKeys)
}

function deadLettersText(group: string, { topic, pending, expired }: DeadLetterStatus): string {
  if (topic === null)
    return `off; '${commandText(['group', 'configure'], [group], ['--dead-letters'])}' keeps failed records`
  if (pending === null) return `in ${topic}`
  const lost = expired === undefined ? '' : `, and ${expired} expired without a redrive`
  return pending === 0
    ? `none in ${topic}${lost}`
    : `${pending} in ${topic}${lost}; '${commandText(['group', 'redrive'], [group], ['--dry-run'])}' shows them`
}

function printRanges(ranges: readonly QueueRange[], members: readonly GroupMember[]): void {
  const names = new Map(
    members.map(each => [each.memberId, `${nameOf(each)} at ${each.clientHost.replace(/^\//, '')}`])
  )
  const cells = ranges.slice(0, ROWS_SHOWN).map(range => {
    const { topic, partition, firstOffset, lastOffset, deliveries, memberId } = range
    const offsets = firstOffset === lastOffset ? String(firstOffset) : `${firstOffset}-${lastOffset}`
    return [topic, partition, offsets, deliveries, stateText(range), names.get(memberId ?? '') ?? memberId]
  })
  printLine('')
  printTable(['TOPIC', 'PARTITION', 'OFFSETS', 'DELIVERIES', 'STATE', 'MEMBER'], cells)
  if (ranges.length > ROWS_SHOWN) printLine(`${andMore(ranges.length - ROWS_SHOWN)} (-o json lists all)`)
}

function printBlockedKeys(keys: readonly BlockedKey[]): void {
  const cells = keys.slice(0, ROWS_SHOWN).map(each => {
    const { topic, partition, key, backlog, offset, deliveries } = each
    return [
      topic,
      partition,
      key ?? '(needs Read)',
      backlog,
      offset,
      deliveries,
      stateText({ ...each, inWorkMs: null })
    ]
  })
  printLine('')
  printTable(['TOPIC', 'PARTITION', 'KEY', 'BLOCKED', 'BY OFFSET', 'DELIVERIES', 'STATE'], cells)
  if (keys.length > ROWS_SHOWN) printLine(`${andMore(keys.length - ROWS_SHOWN)} (-o json lists them)`)
}

function stateText({ state, inWorkMs, dueMs }: Pick<QueueRange, 'state' | 'inWorkMs' | 'dueMs'>): string {
  if (inWorkMs !== null) return `${state} for ${ageText(inWorkMs)}`
  return dueMs === null ? state : `${state}, due in ${ageText(dueMs - Date.now())}`
}

function printRebalances({ rebalances }: GroupReport): void {
  const cells = rebalances.map(({ atMs, generation, tookMs, cause, note }) => {
    const took = tookMs === null ? 'under way' : `${tookMs} ms`
    return [ageOf(atMs), generation, took, printable(note === null ? cause : `${cause}; ${note}`)]
  })
  printLine('')
  if (cells.length === 0) printLine('The coordinator reports no rebalance of this group.')
  else printTable(['AGO', 'GENERATION', 'TOOK', 'CAUSE'], cells)
}
