// moldau apply: gives a cluster the nodes, topics, users and ACLs of a file.

import type { Command } from 'commander'
import { ErrorCode } from '../../protocol/errors.ts'
import { VoterNotAdded } from '../operations/apply/nodes.ts'
import { runPlan } from '../operations/apply/plan.ts'
import { stepsOf } from '../operations/apply/steps.ts'
import { hasErrorCode, mayPass, type Remote } from '../operations/requests/remote.ts'
import { readDeclared } from './apply-file.ts'
import { type ConfirmFlags, yesOption } from './base/confirm.ts'
import { type ConnectionFlags, withConnection, withRemote } from './base/connection-flags.ts'
import { printLine } from './base/print.ts'
import { confirmLosses } from './base/settings-change.ts'
import { repeatUntilDone, waitOption } from './base/waiting.ts'

interface ApplyFlags extends ConnectionFlags, ConfirmFlags {
  readonly wait: number
  readonly dryRun?: boolean
}

export function define(command: Command): void {
  withConnection(command)
    .argument('<FILE>', 'JSON with the lists brokers, voters, topics, users and acls')
    .option('--dry-run', 'only check and show what would be created, changed and deleted')
    .addOption(waitOption('how long to wait for the cluster and the listed nodes'))
    .addOption(yesOption())
    .action(apply)
}

async function apply(path: string, flags: ApplyFlags): Promise<void> {
  const endMs = performance.now() + flags.wait
  // A step that waits is planned again, and in a dry run it has the same changes each time.
  const printed = new Set<string>()
  const report = (line: string): void => {
    if (!printed.has(line)) printLine(line)
    printed.add(line)
  }
  for (const plan of stepsOf(readDeclared(path, 'FILE'))) {
    const attempt = async (remote: Remote): Promise<string | null> => {
      const planned = await plan(remote)
      const losses = planned.changes.flatMap(each => each.loss ?? [])
      await confirmLosses(remote, losses, { ...flags, yes: flags.yes === true || flags.dryRun === true })
      return await runPlan(planned, report, flags)
    }
    await repeatUntilDone(endMs - performance.now(), () => withRemote(flags, attempt).catch(reasonToWait))
  }
  if (!flags.dryRun) printLine(`applied ${path}`)
  else printLine(printed.size === 0 ? `dry run: the cluster matches ${path}` : 'dry run: nothing was changed')
}

/** Returns the message of a failure that a starting or restarting cluster causes, and throws any other. */
function reasonToWait(error: unknown): string {
  if (error instanceof VoterNotAdded) return error.message
  if (mayPass(error) || hasErrorCode(error, ErrorCode.TOPIC_ALREADY_EXISTS)) return (error as Error).message
  throw error
}
