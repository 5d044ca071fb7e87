// moldau topic: list, describe, create, alter and delete. The other subcommands have files of their own.

import { type Command, InvalidArgumentError } from 'commander'
import { ErrorCode } from '../../protocol/errors.ts'
import type { BrokerId } from '../../protocol/types.ts'
import { refuseInternalTopic, schemasTopicOf } from '../operations/internal.ts'
import { mirrorsOfTopics } from '../operations/mirror/requests.ts'
import { completeReplicas } from '../operations/partitions/elections.ts'
import { type Tiers, tiersOf } from '../operations/partitions/tiers.ts'
import { ageText, bytesText, plural } from '../operations/quantities.ts'
import { ofTopic, settingsOf } from '../operations/requests/configs.ts'
import { unlessDenied } from '../operations/requests/denied.ts'
import { boundsOf } from '../operations/requests/places.ts'
import type { Remote } from '../operations/requests/remote.ts'
import { allPartitions, keyOf, topicsOf } from '../operations/requests/topics.ts'
import { ignoredRetention } from '../operations/retention-change.ts'
import { addPartitions, createEach, deleteEach } from '../operations/topics.ts'
import { allJobsIn, discardWarnings } from '../operations/unfinished-jobs.ts'
import { type ConfirmFlags, confirm, yesOption } from './base/confirm.ts'
import {
  type ConnectionFlags,
  hasClientProperties,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from './base/connection-flags.ts'
import { topicLosses } from './base/losses.ts'
import { note, printJson, printLine, printTable } from './base/print.ts'
import { noteWarnings } from './base/record-flags.ts'
import { changeSettings } from './base/settings-change.ts'
import { collectSettings, collectWords, settingText, type TypedSetting } from './base/settings-text.ts'
import { defineTopicMove } from './cluster/moves.ts'
import { definePurge, defineUndelete, listDeleted, PURGE_NOTE, purgeJustDeleted } from './deleted-topics.ts'
import { defineElect } from './partitions/elect.ts'
import { defineRebuild } from './partitions/rebuild.ts'
import { defineTrim } from './partitions/trim.ts'
import { defineVerify } from './partitions/verify.ts'

type Flags = ConnectionFlags & OutputFlags

export function define(command: Command): void {
  withOutput(withConnection(command.command('list')))
    .description('List the topics.')
    .option('--internal', 'also list the internal topics')
    .option('--deleted', 'list the soft-deleted topics that can be undeleted')
    .action(list)
  withOutput(withConnection(command.command('describe')))
    .description('Show partitions, replicas, offsets and changed settings.')
    .argument('<TOPIC...>')
    .action(describe)
  withConnection(command.command('create'))
    .description('Create topics.')
    .argument('<TOPIC...>')
    .option('-p, --partitions <N>', 'number of partitions (default: num.partitions of the cluster)', count)
    .option('-r, --replicas <N>', 'replicas of each partition (default: default.replication.factor)', count)
    .option('-s, --set <name=value>', 'a setting, such as retention.ms=7d; may be repeated', collectSettings, [])
    .option('--compact', 'keep the last record of each key: cleanup.policy=compact')
    .option('--if-not-exists', 'succeed if a topic exists already')
    .action(create)
  withConnection(command.command('alter'))
    .description('Add partitions, or change settings.')
    .argument('<TOPIC>')
    .option('-p, --partitions <N>', 'the new number of partitions; it can only grow', count)
    .option('-s, --set <name=value>', 'a setting; may be repeated', collectSettings, [])
    .option('-u, --unset <name>', 'reset a setting to its default; may be repeated', collectWords, [])
    .addOption(yesOption())
    .action(alter)
  withConnection(command.command('delete'))
    .description('Delete topics with all their records.')
    .argument('<TOPIC...>')
    .option('--if-exists', 'succeed if a topic does not exist')
    .option('--internal', 'allow internal topics')
    .option('--purge', "erase them permanently, so that 'topic undelete' cannot recover them")
    .addOption(yesOption())
    .action(remove)
  defineUndelete(command.command('undelete'))
  definePurge(command.command('purge'))
  defineTrim(command.command('trim'))
  defineTopicMove(command.command('move'))
  defineElect(command.command('elect'))
  defineVerify(command.command('verify'))
  defineRebuild(command.command('rebuild'))
}

function count(text: string): number {
  if (!/^[1-9]\d{0,5}$/.test(text)) throw new InvalidArgumentError('It must be a number from 1 to 999999.')
  return Number(text)
}

async function list(flags: Flags & { internal?: boolean; deleted?: boolean }): Promise<void> {
  if (flags.deleted) return await listDeleted(flags)
  const [topics, mirrors, schemasTopic] = await withRemote(
    flags,
    async remote => [await topicsOf(remote, null), await mirrorsOfTopics(remote), await schemasTopicOf(remote)] as const
  )
  const rows = topics
    .filter(each => !each.isInternal || flags.internal === true)
    .map(({ name, isInternal, partitions }) => ({
      topic: name,
      partitions: partitions.length,
      replicas: partitions[0]?.replicas.length ?? 0,
      outOfSync: partitions.filter(each => each.isr.length < each.replicas.length).length,
      ...(mirrors.has(name) && { mirror: mirrors.get(name) }),
      ...((isInternal || name === schemasTopic) && { isInternal: true })
    }))
  if (flags.output === 'json') return printJson(rows)
  if (rows.length === 0 && hasClientProperties(flags)) return printLine('There are no topics that this user may see.')
  if (rows.length === 0) return printLine('There are no topics yet. Create one: moldau topic create NAME')
  const headings = ['TOPIC', 'PARTITIONS', 'REPLICAS', 'OUT OF SYNC']
  const hasMirrors = rows.some(each => each.mirror)
  const hasInternal = rows.some(each => each.isInternal)
  if (hasMirrors) headings.push('MIRROR')
  if (hasInternal) headings.push('INTERNAL')
  const cells = rows.map(each => [
    each.topic,
    each.partitions,
    each.replicas,
    each.outOfSync,
    ...(hasMirrors ? [each.mirror] : []),
    ...(hasInternal ? [each.isInternal ? 'yes' : ''] : [])
  ])
  printTable(headings, cells)
}

async function described(remote: Remote, names: readonly string[]) {
  const topics = await topicsOf(remote, names)
  const led = allPartitions(topics).filter(each => each.leader >= 0)
  const bounds = await boundsOf(remote, led)
  const complete = new Map<string, readonly BrokerId[]>()
  for (const each of allPartitions(topics))
    if (each.leader < 0) complete.set(keyOf(each), await completeReplicas(remote, each))
  const resources = topics.map(each => ofTopic(each.name))
  const settings = await unlessDenied(settingsOf(remote, resources), null)
  const tiers = await Promise.all(
    topics.map((each, index) => {
      const isTiered = settings?.[index]?.some(
        ({ name, value }) => name === 'remote.storage.enable' && value === 'true'
      )
      return isTiered === false ? null : tiersOf(remote, each)
    })
  )
  const mirrors = await mirrorsOfTopics(remote)
  return topics.map(({ name, partitions }, index) => ({
    topic: name,
    ...(mirrors.has(name) && { mirror: mirrors.get(name) }),
    partitions: partitions.map(each => {
      const at = bounds.find(({ topic, partition }) => topic === name && partition === each.partition)
      const eligible = complete.get(keyOf({ topic: name, partition: each.partition }))
      const ofTiers = tiers[index]?.get(each.partition)
      return {
        ...each,
        start: at?.start ?? null,
        end: at?.end ?? null,
        ...(eligible && { eligible }),
        ...(ofTiers && { tiers: ofTiers })
      }
    }),
    settings:
      settings?.[index]?.filter(each => each.isSetHere).map(({ name: key, value }) => ({ name: key, value })) ?? null
  }))
}

async function describe(names: readonly string[], flags: Flags): Promise<void> {
  const found = await withRemote(flags, remote => described(remote, names))
  if (flags.output === 'json') return printJson(found)
  for (const [index, { topic, mirror, partitions, settings }] of found.entries()) {
    if (index > 0) printLine('')
    const set =
      settings?.map(({ name, value }) => `${name}=${value}`).join(', ') ??
      'showing its settings requires DESCRIBE_CONFIGS'
    printLine(`${topic}: ${set === '' ? 'all settings have their defaults' : set}`)
    if (mirror !== undefined) printLine(`read-only: mirror ${mirror} copies it from another cluster`)
    const cells = partitions.map(({ partition, leader, replicas, isr, start, end }) => {
      return [partition, leader < 0 ? 'none' : `${leader}`, replicas.join(','), isr.join(','), start, end]
    })
    printTable(['PARTITION', 'LEADER', 'REPLICAS', 'IN SYNC', 'START', 'END'], cells)
    printTiers(partitions.flatMap(({ partition, tiers }) => (tiers ? [{ partition, ...tiers }] : [])))
    for (const { partition, eligible } of partitions) {
      if (eligible === undefined) continue
      const advice =
        eligible.length === 0 ? 'no broker is known to have all its records' : `start broker ${eligible.join(' or ')}`
      printLine(`partition ${partition} has no leader; ${advice}`)
    }
  }
}

function printTiers(partitions: readonly (Tiers & { readonly partition: number })[]): void {
  if (partitions.length === 0) return
  const cells = partitions.map(({ partition, remoteEnd, remoteBytes, localStart, localBytes, ...lag }) => {
    const waiting = lag.uploadLagBytes === 0 ? 'none' : `${bytesText(lag.uploadLagBytes)}, ${ageText(lag.uploadLagMs)}`
    return [partition, remoteEnd, bytesText(remoteBytes), localStart, bytesText(localBytes), waiting]
  })
  printTable(['PARTITION', 'REMOTE END', 'REMOTE SIZE', 'LOCAL START', 'LOCAL SIZE', 'UPLOAD LAG'], cells)
  const failing = partitions.filter(each => each.failure !== null)
  if (failing.length === 0) return
  const names = `${failing.length === 1 ? 'partition' : 'partitions'} ${failing.map(each => each.partition).join(', ')}`
  printLine(`the last upload or deletion of ${names} has failed: ${failing[0]?.failure}`)
}

interface CreateFlags extends ConnectionFlags {
  readonly partitions?: number
  readonly replicas?: number
  readonly set: readonly TypedSetting[]
  readonly compact?: boolean
  readonly ifNotExists?: boolean
}

async function create(names: readonly string[], flags: CreateFlags): Promise<void> {
  const settings = [...(flags.compact ? [{ name: 'cleanup.policy', value: 'compact' }] : []), ...flags.set]
  const { partitions = -1, replicas = -1 } = flags
  const drafts = names.map(name => ({ name, partitions, replicas, settings }))
  await withRemote(flags, async remote => {
    const failures: Error[] = []
    for (const { name, partitions: made, error } of await createEach(remote, drafts)) {
      if (error === null) {
        printLine(`created ${name}${made > 0 ? ` with ${plural(made, 'partition')}` : ''}`)
        noteWarnings([...shortRetention(settings), ...(await ignoredRetention(remote, name, settings))])
      } else if (error.errorCode === ErrorCode.TOPIC_ALREADY_EXISTS && flags.ifNotExists) printLine(`${name} exists`)
      else failures.push(error)
    }
    throwAll(failures)
  })
}

/** Kafka's unit is the millisecond, but whoever types 7 or 30 means days. */
function shortRetention(settings: readonly TypedSetting[]): string[] {
  return settings
    .filter(({ name, value }) => name === 'retention.ms' && /^[1-9]\d{0,2}$/.test(value))
    .map(({ value }) => `records are deleted after ${value} milliseconds; for days, write retention.ms=${value}d`)
}

interface AlterFlags extends ConnectionFlags, ConfirmFlags {
  readonly partitions?: number
  readonly set: readonly TypedSetting[]
  readonly unset: readonly string[]
}

async function alter(name: string, flags: AlterFlags, command: Command): Promise<void> {
  const { partitions, set, unset } = flags
  if (partitions === undefined && set.length + unset.length === 0) {
    command.error('error: nothing to change: give --partitions, --set or --unset')
  }
  await withRemote(flags, async remote => {
    await topicsOf(remote, [name])
    if (set.length + unset.length > 0) await changeSettings(remote, ofTopic(name), flags, flags)
    if (partitions !== undefined) await addPartitions(remote, name, partitions)
    const changes = [
      ...(partitions === undefined ? [] : [plural(partitions, 'partition')]),
      ...set.map(settingText),
      ...unset.map(each => `${each} has its default`)
    ]
    printLine(`changed ${name}: ${changes.join(', ')}`)
  })
}

type DeleteFlags = ConnectionFlags &
  ConfirmFlags & { readonly ifExists?: boolean; readonly purge?: boolean; readonly internal?: boolean }

async function existing(remote: Remote, names: readonly string[]): Promise<readonly string[]> {
  const { topics } = await remote.metadata(names)
  const missing = topics.filter(each => each.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION).map(each => each.name)
  for (const name of missing) printLine(`${name} does not exist`)
  return names.filter(name => !missing.includes(name))
}

async function remove(typed: readonly string[], flags: DeleteFlags): Promise<void> {
  await withRemote(flags, async remote => {
    const names = flags.ifExists ? await existing(remote, typed) : typed
    if (names.length === 0) return
    // Reports an unknown name before anything is deleted.
    const topics = await topicsOf(remote, names)
    if (!flags.internal) {
      const schemasTopic = await schemasTopicOf(remote)
      for (const each of topics) refuseInternalTopic(each, schemasTopic, '--internal')
    }
    noteWarnings(await discardWarnings(remote, allJobsIn(names)))
    await confirm(flags, () => topicLosses(remote, topics, flags))
    const toPurge = flags.purge ? (await remote.metadata(names)).topics : []
    const mirrors = await mirrorsOfTopics(remote)
    const failures: Error[] = []
    for (const { name, error } of await deleteEach(remote, names)) {
      const anew = mirrors.has(name) ? `; mirror ${mirrors.get(name)} copies it again, unless you exclude it` : ''
      if (error === null) printLine(`deleted ${name}${anew}`)
      else failures.push(error)
      const topicId = toPurge.find(each => each.name === name)?.topicId
      if (error === null && topicId) await purgeJustDeleted(remote, name, topicId).catch(each => failures.push(each))
    }
    if (toPurge.length > failures.length) note(PURGE_NOTE)
    throwAll(failures)
  })
}

/** Throws one error whose message has a line for each failure. Does nothing if `failures` is empty. */
function throwAll(failures: readonly Error[]): void {
  const [first, ...others] = failures
  if (first === undefined) return
  if (others.length > 0) first.message = failures.map(each => each.message).join('\nmoldau: ')
  throw first
}
