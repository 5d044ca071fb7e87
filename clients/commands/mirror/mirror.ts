// moldau mirror: pause, resume and delete. The other subcommands have files of their own.

import type { Command } from 'commander'
import { someOf } from '../../../protocol/calls/mirror.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { askAny } from '../../operations/mirror/requests.ts'
import { partitionsOf } from '../../operations/mirror/status.ts'
import { plural } from '../../operations/quantities.ts'
import type { Remote } from '../../operations/requests/remote.ts'
import { commandText } from '../../operations/shell-command.ts'
import { type ConfirmFlags, confirm, yesOption } from '../base/confirm.ts'
import { clusterText } from '../base/connection-flags.ts'
import { printable, printJson, printLine } from '../base/print.ts'
import { defineCreate, defineUpdate } from './create.ts'
import { definePromote } from './promote.ts'
import { defineList, defineStatus } from './status.ts'
import { mirrorNamed, type TargetFlags, targetOf, withTarget, withTargetRemote } from './target.ts'
import { defineVerify } from './verify.ts'

export function define(command: Command): void {
  defineCreate(command.command('create'))
  defineList(command.command('list'))
  defineStatus(command.command('status'))
  defineUpdate(command.command('update'))
  withTarget(command.command('pause'))
    .description('Pause mirroring. The topics stay read-only.')
    .argument('<MIRROR>')
    .action(pause)
  withTarget(command.command('resume'))
    .description('Resume mirroring.')
    .argument('<MIRROR>')
    .option('--accept-losses', 'also resume partitions whose source has deleted records before they were copied')
    .action(resume)
  defineVerify(command.command('verify'))
  definePromote(command.command('promote'))
  withTarget(command.command('delete'))
    .description('Delete a promoted mirror, or an unpromoted mirror together with its topics.')
    .argument('<MIRROR>')
    .option('--with-topics', 'also delete the mirrored topics in this cluster')
    .addOption(yesOption())
    .action(remove)
}

async function setPaused(remote: Remote, name: string, isPaused: boolean): Promise<void> {
  await askAny(remote, { action: 'update', name, settings: { isPaused }, properties: null })
}

async function pause(name: string, flags: TargetFlags): Promise<void> {
  await withTargetRemote(flags, async remote => {
    await mirrorNamed(remote, name)
    await setPaused(remote, name, true)
  })
  if (flags.output === 'json') return printJson({ name, isPaused: true })
  printLine(`paused mirror ${name}; resume it before the source's retention deletes what is not copied`)
}

async function resume(name: string, flags: TargetFlags & { acceptLosses?: boolean }): Promise<void> {
  const stopped = await withTargetRemote(flags, async remote => {
    const before = await mirrorNamed(remote, name)
    if (flags.acceptLosses) await askAny(remote, { action: 'accept-losses', name })
    await setPaused(remote, name, false)
    return partitionsOf(before).flatMap(({ topic, partition, stop, remedy }) => {
      if (stop === null || remedy === null) return []
      const goesOn = flags.acceptLosses === true && (stop.reason === 'dropped' || stop.reason === 'compacted')
      return { topic, partition, message: stop.message, remedy, goesOn }
    })
  })
  if (stopped.some(each => !each.goesOn)) process.exitCode = 1
  if (flags.output === 'json') return printJson({ name, isPaused: false, stopped })
  printLine(`resumed mirror ${name}`)
  for (const { topic, partition, message, remedy, goesOn } of stopped) {
    printLine(printable(`${goesOn ? 'continues with a loss' : 'still stopped'}: ${topic}-${partition}: ${message}`))
    if (!goesOn) printLine(`  -> ${remedy}`)
  }
}

async function remove(name: string, flags: TargetFlags & ConfirmFlags & { withTopics?: boolean }): Promise<void> {
  const deletesTopics = flags.withTopics === true
  const topics = await withTargetRemote(flags, async remote => {
    const status = await mirrorNamed(remote, name)
    const isPromoted = status.mirror.promotedMs >= 0
    const names = status.topics.filter(each => !each.isPromoted).map(each => each.name)
    if (!isPromoted && !deletesTopics && names.length > 0) {
      const keep = `'${commandText(['mirror', 'promote'], [name])}' first`
      const message = `mirror ${name} has ${plural(names.length, 'topic')}; to keep them, run ${keep}; to delete them, add --with-topics`
      throw new MoldauError('ERR_REQUEST_FAILED', message)
    }
    if (isPromoted && deletesTopics) {
      const message = `mirror ${name} is promoted, and its topics are ordinary ones; delete them with 'moldau topic delete'`
      throw new MoldauError('ERR_REQUEST_FAILED', message)
    }
    if (deletesTopics && names.length > 0)
      await confirm(flags, () => ({
        lines: [`topics: ${someOf(names)}`],
        question: `Delete mirror ${name} and ${plural(names.length, 'topic')} from ${clusterText(remote, targetOf(flags))}?`
      }))
    await askAny(remote, { action: 'delete', name, deletesTopics })
    return deletesTopics ? names : status.topics.map(each => each.name)
  })
  if (flags.output === 'json') return printJson({ name, deletedTopics: deletesTopics ? topics : [] })
  const count = plural(topics.length, 'topic')
  printLine(
    `deleted mirror ${name}${topics.length === 0 ? '' : deletesTopics ? ` and ${count}` : `, and kept ${count}`}`
  )
}
