// moldau group pause and resume: stop and continue the delivery of a queue while its workers keep running.
import type { Command } from 'commander'
import { setPaused } from '../../operations/queue-settings.ts'
import { type ConnectionFlags, withConnection, withRemote } from '../base/connection-flags.ts'
import { printable, printLine } from '../base/print.ts'

export function definePause(command: Command): void {
  withConnection(command)
    .description('Stop delivering the jobs of a queue (share group).')
    .argument('<GROUP>')
    .action(async (group: string, flags: ConnectionFlags) => {
      await withRemote(flags, remote => setPaused(remote, group, true))
      printLine(`paused ${printable(group)}; its workers finish the jobs that they hold`)
    })
}

export function defineResume(command: Command): void {
  withConnection(command)
    .description('Continue delivering the jobs of a paused queue.')
    .argument('<GROUP>')
    .action(async (group: string, flags: ConnectionFlags) => {
      await withRemote(flags, remote => setPaused(remote, group, false))
      printLine(`resumed ${printable(group)}`)
    })
}
