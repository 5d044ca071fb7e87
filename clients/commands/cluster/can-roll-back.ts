// moldau cluster can-roll-back: the check before the nodes go back to the previous release.
import { Argument, type Command } from 'commander'
import { PREVIOUS_RELEASE } from '../../../protocol/previous-release.ts'
import { checkRollback, type RollbackReport } from '../../operations/rollback-check.ts'
import { type ConnectionFlags, type OutputFlags, withConnection, withOutput } from '../base/connection-flags.ts'
import { type PatienceFlags, withImpatientRemote, withPatience } from '../base/findings.ts'
import { printable, printJson, printLine } from '../base/print.ts'

const INDENT = ' '.repeat('unchecked '.length)

export function defineCanRollBack(cluster: Command): void {
  withPatience(withOutput(withConnection(cluster.command('can-roll-back'))))
    .description('Exit with 0 if the cluster can safely go back to the previous release, or list what to undo first.')
    .addArgument(new Argument('<RELEASE>', 'the previous release').choices([PREVIOUS_RELEASE]))
    .action(async (_release: string, _flags: unknown, command: Command) => {
      const flags = command.optsWithGlobals<ConnectionFlags & OutputFlags & PatienceFlags>()
      const report = await withImpatientRemote(flags, checkRollback)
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
