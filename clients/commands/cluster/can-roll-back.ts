// moldau cluster can-roll-back: the check before the nodes go back to an earlier release.
import { Argument, type Command } from 'commander'
import { RELEASES, type Release } from '../../../broker/features/rollback/releases.ts'
import { checkRollback, type RollbackReport } from '../../operations/rollback-check.ts'
import { type ConnectionFlags, type OutputFlags, withConnection, withOutput } from '../base/connection-flags.ts'
import { type PatienceFlags, withImpatientRemote, withPatience } from '../base/findings.ts'
import { printable, printJson, printLine } from '../base/print.ts'

const INDENT = ' '.repeat('unchecked '.length)

export function defineCanRollBack(cluster: Command): void {
  withPatience(withOutput(withConnection(cluster.command('can-roll-back'))))
    .description('Exit with 0 if the cluster can safely go back to an earlier release, or list what to undo first.')
    .addArgument(new Argument('<RELEASE>', 'the earlier release').choices(RELEASES))
    .action(async (release: Release, _: unknown, command: Command) => {
      const flags = command.optsWithGlobals<ConnectionFlags & OutputFlags & PatienceFlags>()
      const report = await withImpatientRemote(flags, (remote, silenceMs) => checkRollback(remote, release, silenceMs))
      if (!report.isSafe) process.exitCode = 1
      if (flags.output === 'json') printJson(report)
      else print(report)
    })
}

function print({ release, isSafe, findings }: RollbackReport): void {
  for (const { level, text, advice, commands } of findings) {
    printLine(level.padEnd(INDENT.length) + printable(text))
    if (advice !== null) printLine(`${INDENT}-> ${printable(advice)}`)
    for (const each of commands) printLine(INDENT + each)
  }
  printLine(
    isSafe
      ? `the cluster can be rolled back to ${release}, one node at a time`
      : `a rollback to ${release} is not safe; resolve the findings in this order, and repeat the check`
  )
}
