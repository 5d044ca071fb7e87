// moldau group redrive: sends the dead letters of a queue back to their topics.
import type { Command } from 'commander'
import { andMore } from '../../../protocol/listing.ts'
import { plural } from '../../admin/quantities.ts'
import { type RedriveResult, redrive } from '../../admin/redrive.ts'
import {
  type ConnectionFlags,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from '../base/connection-flags.ts'
import { interrupts } from '../base/interrupt.ts'
import { note, printable, printJson, printLine, printTable } from '../base/print.ts'
import { parseCount, parsed } from '../base/record-flags.ts'

interface Flags extends ConnectionFlags, OutputFlags {
  readonly dryRun?: boolean
  readonly number?: number
}

const HELP = `
Each record is appended to its partition again, with its original key, value and
headers. So every other group that reads the topic sees it again too.

The dead letters stay in their topic. The share group GROUP.redrive stores which
of them were sent, so a second or an interrupted run continues from there.`

export function defineRedrive(command: Command): void {
  withOutput(withConnection(command))
    .description('Send the dead letters of a queue back to their topics.')
    .argument('<GROUP>')
    .option('--dry-run', 'only show what would be sent')
    .option('-n, --number <N>', 'at most this many dead letters', parsed('--number', parseCount))
    .addHelpText('after', HELP)
    .action(run)
}

async function run(group: string, flags: Flags): Promise<void> {
  const interrupt = interrupts()
  const result = await withRemote(flags, remote =>
    redrive(remote, group, { dryRun: flags.dryRun, max: flags.number, signal: interrupt.signal })
  )
  if (flags.output === 'json') printJson(result)
  else printResult(result)
  if (interrupt.exitCode !== null) process.exitCode = interrupt.exitCode
}

function printResult({ isChanged, deadLetterTopic, sent, unavailable, examples, notes }: RedriveResult): void {
  if (!isChanged && examples.length > 0) {
    const cells = examples.map(({ topic, partition, offset, deliveries, reason, value }) => {
      return [printable(topic), partition, offset, deliveries, printable(reason), value && printable(value)]
    })
    printTable(['TOPIC', 'PARTITION', 'OFFSET', 'DELIVERIES', 'REASON', 'VALUE'], cells)
    const more = sent + unavailable - examples.length
    if (more > 0) printLine(andMore(more))
  }
  printLine(`${isChanged ? 'sent' : 'would send'} ${plural(sent, 'record')} back from ${deadLetterTopic}`)
  for (const line of notes) printLine(line)
  if (!isChanged) note('nothing was changed')
}
