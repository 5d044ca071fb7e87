// moldau topic undelete, purge and list --deleted, and what follows moldau topic delete.

import type { Command } from 'commander'
import { ignoreFailure, isFailure, MoldauError } from '../../protocol/failure.ts'
import type { Uuid } from '../../protocol/types.ts'
import { deletedTopics, purgeTopic } from '../operations/deleted-topics.ts'
import { ageText, bytesText, plural } from '../operations/quantities.ts'
import { isExpiry } from '../operations/replace/effects.ts'
import { forecastUndelete, type UndeleteForecast, undeleteOrReplace } from '../operations/replace/undelete.ts'
import type { Remote } from '../operations/requests/remote.ts'
import { type ConfirmFlags, confirm, yesOption } from './base/confirm.ts'
import {
  type ConnectionFlags,
  clusterText,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from './base/connection-flags.ts'
import { note, printable, printJson, printLine, printTable } from './base/print.ts'
import { effectLines, keepOrderOption, printReplaced } from './store/restore-output.ts'
import { watchedUntilSignal } from './store/watch.ts'

export const PURGE_NOTE =
  'running brokers erase the copies in their journals within 30 s, and those in the object store in the background'

interface UndeleteFlags extends ConnectionFlags, ConfirmFlags, OutputFlags {
  readonly dryRun?: boolean
  readonly keepOrder?: boolean
  readonly keepExpired?: boolean
  readonly as?: string
  readonly id?: string
  readonly replace?: boolean
  readonly ignoreSpace?: boolean
  readonly acceptLoss?: boolean
  readonly allowNewReaders?: boolean
}

export function defineUndelete(command: Command): void {
  withOutput(withConnection(command))
    .description('Recover a soft-deleted topic, with its records, settings and group offsets.')
    .argument('<TOPIC>')
    .option(
      '--replace',
      'take the place of a topic that has the name, and append its records; clients can keep running'
    )
    .addOption(keepOrderOption())
    .option('--keep-expired', 'set retention.ms=-1 if the topic has expired records')
    .option('--dry-run', 'only show which records would be missing, repeated or reordered')
    .option('--as <NAME>', 'recover the topic under this name')
    .option('--id <ID>', "an id from 'topic list --deleted' (default: the last deleted topic of that name)")
    .option('--accept-loss', 'continue without records whose brokers or files are gone, and abort open transactions')
    .option('--allow-new-readers', 'continue even if ACLs would give additional users read access to the topic')
    .option('--ignore-space', 'with --replace: continue even if the records do not seem to fit on the disks')
    .addOption(yesOption())
    .action(undelete)
}

export function definePurge(command: Command): void {
  withConnection(command)
    .description('Permanently erase soft-deleted topics, including their data in the object store.')
    .argument('<TOPIC...>')
    .option('--id <ID>', "an id from 'topic list --deleted' (default: all deleted topics of that name)")
    .addOption(yesOption())
    .action(purge)
}

export async function listDeleted(flags: ConnectionFlags & OutputFlags): Promise<void> {
  const topics = await withRemote(flags, deletedTopics)
  if (flags.output === 'json') return printJson(topics.map(({ name, ...rest }) => ({ topic: name, ...rest })))
  if (topics.length === 0) return printLine('There are no soft-deleted topics.')
  const nowMs = Date.now()
  const cells = topics.map(({ name, partitions, bytes, deletedMs, expiresMs, deletedBy, topicId }) => [
    name,
    partitions,
    bytesText(bytes),
    `${ageText(Math.max(0, nowMs - deletedMs))} ago`,
    ageText(Math.max(0, expiresMs - nowMs)),
    deletedBy.principal,
    deletedBy.host,
    deletedBy.clientId,
    topicId
  ])
  printTable(['TOPIC', 'PARTITIONS', 'SIZE', 'DELETED', 'TIME LEFT', 'BY', 'FROM', 'CLIENT', 'ID'], cells)
}

async function undelete(name: string, flags: UndeleteFlags): Promise<void> {
  if (flags.keepOrder && !flags.replace) throw new MoldauError('ERR_USAGE', '--keep-order needs --replace')
  const isJson = flags.output === 'json'
  const wanted = {
    name,
    topicId: flags.id,
    newName: flags.as,
    replaces: flags.replace,
    keepsOrder: flags.keepOrder,
    keepsExpired: flags.keepExpired,
    ignoresSpace: flags.ignoreSpace,
    acceptsLoss: flags.acceptLoss,
    allowsNewReaders: flags.allowNewReaders
  }
  await withRemote(flags, async remote => {
    if (flags.dryRun) return printForecast(await forecastUndelete(remote, wanted), isJson)
    // The undelete reports a refusal itself, and also works with a broker that has no dry run.
    const planning = forecastUndelete(remote, wanted)
    const expected = await (flags.keepExpired ? planning : planning.catch(ignoreFailure))
    for (const line of effectLines(expected?.effects ?? [])) note(line)
    if (expected?.effects.some(isExpiry))
      await confirm(flags, () => ({
        lines: [],
        question: `Undelete ${name} in ${clusterText(remote, flags)}, and lose its expired records?`
      }))
    const done = await watchedUntilSignal(watch => undeleteOrReplace(remote, wanted, watch))
    if (isJson) return printJson({ isChanged: true, ...expected, ...done })
    printLine(`undeleted ${name}${done.name === name ? '' : ` as ${done.name}`}`)
    printReplaced(done)
  })
}

function printForecast({ effects, notes }: UndeleteForecast, isJson: boolean): void {
  const lines = [...notes.map(each => printable(each)), ...effectLines(effects)]
  if (isJson) printJson({ isChanged: false, effects, notes })
  else printLine(lines.join('\n') || 'all records and offsets come back as they were at the deletion')
  if (!isJson) note('nothing was changed')
}

async function purge(
  names: readonly string[],
  flags: ConnectionFlags & ConfirmFlags & { readonly id?: string }
): Promise<void> {
  await withRemote(flags, async remote => {
    await confirm(flags, async () => ({
      lines: (await deletedTopics(remote))
        .filter(each => names.includes(each.name) && (flags.id ?? each.topicId) === each.topicId)
        .map(each => `${each.name}: ${plural(each.partitions, 'partition')}, ${bytesText(each.bytes)} in all replicas`),
      question: `Erase the deleted ${names.join(', ')} from ${clusterText(remote, flags)} permanently?`
    }))
    const unknown: string[] = []
    for (const name of new Set(names)) {
      const count = await purgeTopic(remote, { name, topicId: flags.id })
      if (count === 0) unknown.push(name)
      else printLine(`purged ${name}${count > 1 ? ` (${count} deleted topics of that name)` : ''}`)
    }
    if (unknown.length < new Set(names).size) note(PURGE_NOTE)
    if (unknown.length > 0)
      throw new MoldauError(
        'ERR_UNKNOWN_NAME',
        `there is no soft-deleted topic ${unknown.join(', ')}; for one that exists, use 'moldau topic delete --purge'`
      )
  })
}

/** Earlier deleted topics of the name stay, because this one may have been deleted to make room for one of them. */
export async function purgeJustDeleted(remote: Remote, name: string, topicId: Uuid): Promise<void> {
  try {
    await purgeTopic(remote, { name, topicId })
    const hasEarlier = (await deletedTopics(remote)).some(each => each.name === name)
    if (hasEarlier)
      note(`an earlier deleted topic ${name} is still retained; to erase it too: moldau topic purge ${name}`)
  } catch (error) {
    // A cluster with a Kafka broker has kept nothing.
    if (isFailure(error, 'ERR_UNSUPPORTED_VERSION')) return
    if (isFailure(error)) error.message += `; it is deleted, but may still be retained: moldau topic purge ${name}`
    throw error
  }
}
