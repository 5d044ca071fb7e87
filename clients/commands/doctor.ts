// moldau doctor: connects as a client does, and reports what is wrong and what to do.
import type { Command } from 'commander'
import { examine } from '../operations/checks/index.ts'
import { NoBrokerError } from '../operations/requests/remote.ts'
import { type ConnectionFlags, type OutputFlags, withConnection, withOutput } from './base/connection-flags.ts'
import { type PatienceFlags, printFinding, withImpatientRemote, withPatience } from './base/findings.ts'
import { printJson } from './base/print.ts'

export function define(command: Command): void {
  withPatience(withOutput(withConnection(command)))
    .addHelpText('after', '\nThe exit status is 1 if there is a problem, and 0 if there are only warnings.')
    .action(report)
}

async function report(flags: ConnectionFlags & OutputFlags & PatienceFlags): Promise<void> {
  const findings = await withImpatientRemote(flags, examine).catch(withStartHint)
  if (findings.some(each => each.level === 'problem')) process.exitCode = 1
  if (flags.output === 'json') printJson(findings)
  else for (const each of findings) printFinding(each)
}

function withStartHint(error: unknown): never {
  if (!(error instanceof NoBrokerError) || !error.listeners.includes('refused')) throw error
  const hint = 'a node that was started keeps this port closed until a majority of the voters run, and its log says so'
  throw error.withAdvice(hint)
}
