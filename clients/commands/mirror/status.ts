// moldau mirror list and status.

import type { Command } from 'commander'
import { someOf } from '../../../protocol/calls/mirror.ts'
import { type MirrorStatus, partitionsOf, type Summary } from '../../operations/mirror/status.ts'
import { troublesOf, troubleText } from '../../operations/mirror/troubles.ts'
import { ageText, bytesText, plural } from '../../operations/quantities.ts'
import { addressText } from '../../operations/requests/addresses.ts'
import { printable, printJson, printLine, printTable } from '../base/print.ts'
import { recordsText } from '../base/progress.ts'
import { allMirrors, mirrorNamed, type TargetFlags, withTarget, withTargetRemote } from './target.ts'

/** A broker that hangs must not hold up the report for long. */
const LIMITS = { requestTimeoutMs: 5000 }
const NONE = 'There are no mirrors. Create one: moldau mirror create NAME --from HOST:PORT --topics PATTERN'

const HELP = `
LAG counts the offsets that the source has and this cluster lacks. BEHIND is the
time since a partition was last caught up; it grows while the source does not
respond. The exit code is 1 if a partition has stopped.`

export function defineList(command: Command): void {
  withTarget(command).description('List the mirrors.').action(list)
}

export function defineStatus(command: Command): void {
  withTarget(command)
    .description('Show the progress of mirrors, and what blocks them.')
    .argument('[MIRROR]', 'default: all')
    .option('--partitions', 'show each partition')
    .addHelpText('after', HELP)
    .action(status)
}

async function list(flags: TargetFlags): Promise<void> {
  const all = await withTargetRemote(flags, allMirrors, LIMITS)
  const rows = all.map(({ mirror, state, topics, lagRecords, lagMs }) => {
    return { name: mirror.name, state, from: sourceText(mirror), topics: topics.length, lagRecords, lagMs }
  })
  if (flags.output === 'json') return printJson(rows)
  if (rows.length === 0) return printLine(NONE)
  printTable(
    ['MIRROR', 'STATE', 'FROM', 'TOPICS', 'LAG', 'BEHIND'],
    rows.map(each => [each.name, each.state, each.from, each.topics, ...lagCells(each)])
  )
}

async function status(name: string | undefined, flags: TargetFlags & { partitions?: boolean }): Promise<void> {
  const found = await withTargetRemote(
    flags,
    async remote => (name === undefined ? await allMirrors(remote) : [await mirrorNamed(remote, name)]),
    LIMITS
  )
  if (found.some(each => each.state === 'stopped')) process.exitCode = 1
  if (flags.output === 'json') return printJson(name === undefined ? found : found[0])
  if (found.length === 0) return printLine(NONE)
  for (const [index, each] of found.entries()) {
    if (index > 0) printLine('')
    for (const line of headLines(each)) printLine(printable(line))
    if (each.topics.length > 0) (flags.partitions ? printPartitions : printTopics)(each)
    for (const line of footLines(each)) printLine(printable(line))
  }
}

function sourceText({ settings }: MirrorStatus['mirror']): string {
  return settings.from.map(addressText).join(',')
}

function lagCells({ lagRecords, lagMs }: Omit<Summary, 'state'>): [number | null, string | null] {
  return [lagRecords, lagMs === null || lagMs < 0 ? null : ageText(lagMs)]
}

function headLines({ mirror, state, lagRecords, lagMs }: MirrorStatus): string[] {
  const { name, settings, security, sourceClusterId, promotedMs } = mirror
  const source = `cluster ${sourceClusterId} at ${sourceText(mirror)}`
  if (promotedMs >= 0)
    return [`${name}: ${state}; it was a mirror of ${source} until ${new Date(promotedMs).toISOString().slice(0, -5)}Z`]
  const lag = [lagRecords === null ? 'an unknown number of records' : recordsText(lagRecords)]
  if (lagMs !== null) lag.push(ageText(lagMs))
  const copied = [
    `topics ${settings.topics}${settings.excludedTopics && ` except ${settings.excludedTopics}`}`,
    settings.groups ? `groups ${settings.groups}` : 'no groups',
    settings.copiesAcls && 'ACLs',
    settings.copiesSchemas ? 'schemas' : settings.omitsSchemas && 'no schemas',
    settings.rate > 0 && `at most ${bytesText(settings.rate)}/s`
  ]
  return [
    `${name}: ${state}${settings.isPaused && state !== 'paused' ? ' and paused' : ''}, ${lag.join(' and ')} behind`,
    `from ${source} (${security})`,
    `copies ${copied.filter(Boolean).join('; ')}`
  ]
}

function printTopics({ topics }: MirrorStatus): void {
  const rows = topics.map(each => [each.name, each.partitions.length, each.state, ...lagCells(each)])
  printTable(['TOPIC', 'PARTITIONS', 'STATE', 'LAG', 'BEHIND'], rows)
}

function printPartitions(status: MirrorStatus): void {
  const known = (offset: number): number | null => (offset < 0 ? null : offset)
  const rows = partitionsOf(status).map(each => {
    const { topic, partition, leader, state, endOffset, sourceEndOffset } = each
    return [topic, partition, leader, state, known(endOffset), known(sourceEndOffset), ...lagCells(each)]
  })
  printTable(['TOPIC', 'PARTITION', 'LEADER', 'STATE', 'END', 'SOURCE END', 'LAG', 'BEHIND'], rows)
}

function footLines(status: MirrorStatus): string[] {
  const isRunning = status.mirror.promotedMs < 0
  return [
    ...(isRunning && status.topics.length === 0 ? ['no topic is mirrored so far'] : []),
    ...(isRunning && status.mirror.settings.groups ? [groupsText(status.groups)] : []),
    ...troublesOf(status).flatMap(each => [
      `${each.state}: ${troubleText(each)}`,
      ...(each.remedy === null ? [] : [`  -> ${each.remedy}`])
    ]),
    ...status.failures.map(each => `failure: ${each}`),
    ...status.obstacles.map(each => `obstacle: ${each}`),
    ...status.notes.map(each => `note: ${each}`)
  ]
}

function groupsText({ count, behind, active, ageMs }: MirrorStatus['groups']): string {
  if (ageMs === null) return "the groups' offsets have not all been copied yet"
  const parts = [
    `the offsets of ${plural(count, 'group')} were copied ${ageText(ageMs)} ago`,
    behind > 0 && `${behind} of them ${behind === 1 ? 'is' : 'are'} ahead of the copied records`,
    active.length > 0 && `with members at the source: ${someOf(active)}`
  ]
  return parts.filter(Boolean).join('; ')
}
