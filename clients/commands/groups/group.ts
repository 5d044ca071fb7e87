// moldau group: list and delete. The other subcommands have files of their own.

import { type Command, Option } from 'commander'
import { deleteGroup } from '../../operations/group-changes.ts'
import { ledBounds } from '../../operations/group-positions.ts'
import { examinedGroups } from '../../operations/group-troubles/verdicts.ts'
import { kindsOf } from '../../operations/group-troubles/wording.ts'
import { isProgressGroup, refuseInternalGroup } from '../../operations/internal.ts'
import { GROUP_TYPES, type GroupInfo, type GroupType } from '../../operations/requests/group-types.ts'
import { knownGroup, lagOf } from '../../operations/requests/groups.ts'
import { keyOf } from '../../operations/requests/topics.ts'
import { ALL_JOBS, discardWarnings } from '../../operations/unfinished-jobs.ts'
import { type ConfirmFlags, confirm, yesOption } from '../base/confirm.ts'
import {
  type ConnectionFlags,
  hasClientProperties,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from '../base/connection-flags.ts'
import { groupLosses } from '../base/losses.ts'
import { printable, printJson, printLine, printTable } from '../base/print.ts'
import { noteWarnings } from '../base/record-flags.ts'
import { defineConfigure } from './configure.ts'
import { defineDeleteOffsets } from './delete-offsets.ts'
import { defineDescribe } from './describe.ts'
import { definePause, defineResume } from './pause.ts'
import { defineDismiss, defineRedrive } from './redrive.ts'
import { defineSeek } from './seek.ts'

type Flags = ConnectionFlags & OutputFlags & { readonly type?: GroupType }

export function define(command: Command): void {
  withOutput(withConnection(command.command('list')))
    .description('List the groups of all brokers, with their lag.')
    .addOption(new Option('--type <TYPE>', 'only groups of this type; queues are share groups').choices(GROUP_TYPES))
    .action(list)
  defineDescribe(command.command('describe'))
  withConnection(command.command('delete'))
    .description('Delete empty groups and their committed offsets.')
    .argument('<GROUP...>')
    .option('--internal', 'allow internal groups')
    .addOption(yesOption())
    .action(remove)
  defineSeek(command.command('seek'))
  defineDeleteOffsets(command.command('delete-offsets'))
  defineConfigure(command.command('configure'))
  definePause(command.command('pause'))
  defineResume(command.command('resume'))
  defineRedrive(command.command('redrive'))
  defineDismiss(command.command('dismiss'))
}

async function list(flags: Flags): Promise<void> {
  const rows = await withRemote(flags, async remote => {
    const groups = (await examinedGroups(remote)).filter(each => flags.type === undefined || each.type === flags.type)
    const bounds = await ledBounds(
      remote,
      groups.flatMap(each => each.committed)
    )
    return groups.map(({ group, state, type, members, committed, troubles }) => {
      const lags = committed.flatMap(each => {
        const found = bounds.get(keyOf(each))
        return found === undefined ? [] : [lagOf(each, found)]
      })
      const lag = lags.length === 0 ? null : lags.reduce((sum, each) => sum + each, 0)
      return {
        group,
        state,
        type,
        members,
        lag,
        troubles: kindsOf(troubles),
        ...(isProgressGroup({ group, type }) && { isInternal: true })
      }
    })
  })
  if (flags.output === 'json') return printJson(rows)
  if (rows.length === 0 && hasClientProperties(flags)) return printLine('There are no groups that this user may see.')
  if (rows.length === 0 && flags.type !== undefined) return printLine(`There are no ${flags.type} groups.`)
  if (rows.length === 0)
    return printLine('There are no groups yet. Consumers create them: moldau consume TOPIC -g NAME')
  const headings = ['GROUP', 'STATE', 'TYPE', 'MEMBERS', 'LAG']
  if (rows.some(each => each.troubles.length > 0)) headings.push('TROUBLES')
  const cells = rows.map(({ group, state, type, members, lag, troubles, isInternal }) =>
    [group, state, isInternal ? 'internal' : type, members, lag, troubles.join(',')].slice(0, headings.length)
  )
  printTable(headings, cells)
}

async function remove(
  names: readonly string[],
  flags: ConnectionFlags & ConfirmFlags & { readonly internal?: boolean }
): Promise<void> {
  await withRemote(flags, async remote => {
    const groups: GroupInfo[] = []
    // All names are checked first, so that an unknown name is reported before anything is deleted.
    for (const name of names) groups.push(await knownGroup(remote, name))
    if (!flags.internal) for (const each of groups) refuseInternalGroup(each, '--internal')
    const queues = groups.filter(each => each.type === 'share' && each.members.length === 0).map(each => each.group)
    noteWarnings(await discardWarnings(remote, () => ALL_JOBS, queues))
    await confirm(flags, () => groupLosses(remote, groups, flags))
    for (const info of groups) {
      await deleteGroup(remote, info)
      printLine(`deleted ${printable(info.group)}`)
    }
  })
}
