// moldau mirror verify.

import type { Command } from 'commander'
import { differenceText, verifyMirror } from '../../operations/mirror/verify.ts'
import { plural } from '../../operations/quantities.ts'
import { printable, printJson, printLine } from '../base/print.ts'
import { watched } from '../store/watch.ts'
import { chosenTopics, type TargetFlags, withTarget, withTargetRemote, withTopics } from './target.ts'

interface Flags extends TargetFlags {
  readonly topics?: string
  readonly quick?: boolean
}

const HELP = `
The brokers reread all records of the source, within the mirror's --rate, and
compare what a read_committed consumer would receive. Clients can keep running.
Lag does not count as a difference, and promoted topics are skipped. The exit
code is 1 if something differs or could not be reached.`

export function defineVerify(command: Command): void {
  withTopics(withTarget(command))
    .description("Compare records, groups, settings and permissions with the source's.")
    .argument('<MIRROR>')
    .option('--quick', 'skip the comparison of records')
    .addHelpText('after', HELP)
    .action(run)
}

async function run(name: string, flags: Flags): Promise<void> {
  const isQuick = flags.quick === true
  const found = await withTargetRemote(flags, async remote => {
    const topics = await chosenTopics(remote, name, flags.topics)
    return await watched(null, ({ onProgress }) => verifyMirror(remote, name, { topics, isQuick, onProgress }))
  })
  const { differences, unchecked, isComplete, topics, records, groups, lagRecords } = found
  if (differences.length > 0 || !isComplete) process.exitCode = 1
  if (flags.output === 'json') return printJson(found)
  const read = isQuick ? '' : ` with ${plural(records, 'record')}`
  const behind = lagRecords ? `; ${plural(lagRecords, 'record')} still to copy` : ''
  printLine(`compared ${plural(topics, 'topic')}${read}, and ${plural(groups, 'group')}${behind}`)
  for (const each of differences) printLine(printable(differenceText(each)))
  for (const each of unchecked) printLine(`not compared: ${printable(each)}`)
  if (differences.length > 0) printLine(plural(differences.length, 'difference'))
  else printLine(unchecked.length > 0 ? 'no differences in the rest' : 'no differences')
}
