// moldau group redrive: sends the dead letters of a group or queue back to their topics.
import type { Command } from 'commander'
import { andMore } from '../../../protocol/listing.ts'
import { plural } from '../../admin/quantities.ts'
import { type RedriveResult, redrive } from '../../admin/redrive.ts'
import { Filter } from '../../records/filter/filter.ts'
import { RecordDecoder } from '../../schemas/decoder.ts'
import { type OutputFlags, withConnection, withOutput, withRemote } from '../base/connection-flags.ts'
import { interrupts } from '../base/interrupt.ts'
import { note, printable, printJson, printLine, printTable } from '../base/print.ts'
import { parseCount, parsed, parsedList } from '../base/record-flags.ts'
import { type RegistryFlags, registryFor, withRegistryFlag } from '../base/registry-flags.ts'
import { addFilter, FilterReport } from '../records/filter-flags.ts'

interface Flags extends RegistryFlags, OutputFlags {
  readonly dryRun?: boolean
  readonly number?: number
  readonly from?: string
  readonly filter?: readonly string[]
  readonly id?: readonly string[]
}

const HELP = `
Each record is appended to its partition again, with its original key, value and
headers. So every other group that reads the topic sees it again too.

The dead letters stay in their topic. The share group GROUP.redrive stores which
of them were sent, so a second or an interrupted run continues from there.`

export function defineRedrive(command: Command): void {
  withOutput(withRegistryFlag(withConnection(command)))
    .description('Send the dead letters of a group or queue back to their topics.')
    .argument('<GROUP>')
    .option('--dry-run', 'only show what would be sent')
    .option('-n, --number <N>', 'at most this many dead letters', parsed('--number', parseCount))
    .option('--filter <FILTER>', 'only dead letters that match, as in consume; may be repeated', addFilter)
    .option(
      '--id <ID>',
      'only this dead letter, such as 0@7 from --dry-run; may be repeated',
      parsedList('--id', text => text.split(','))
    )
    .option('--from <TOPIC>', "the dead-letter topic (default: the group's)")
    .addHelpText('after', HELP)
    .action(run)
}

async function run(group: string, flags: Flags): Promise<void> {
  const interrupt = interrupts()
  const { dryRun, number: max, from, id: ids } = flags
  const filter = new Filter(flags.filter ?? [])
  const result = await withRemote(flags, async remote => {
    const search = { filter, decoder: new RecordDecoder(await registryFor(remote, flags)) }
    return await redrive(remote, group, {
      dryRun,
      max,
      examplesMax: dryRun ? max : undefined,
      from,
      ids,
      search,
      signal: interrupt.signal
    })
  })
  new FilterReport(filter).end()
  if (flags.output === 'json') printJson(result)
  else printResult(result)
  if (interrupt.exitCode !== null) process.exitCode = interrupt.exitCode
}

function printResult({ isChanged, deadLetterTopic, sent, unavailable, examples, notes }: RedriveResult): void {
  if (!isChanged && examples.length > 0) {
    const cells = examples.map(({ topic, partition, offset, deliveries, reason, value, id }) => {
      return [printable(topic), partition, offset, deliveries, printable(reason), value && printable(value), id]
    })
    printTable(['TOPIC', 'PARTITION', 'OFFSET', 'DELIVERIES', 'REASON', 'VALUE', 'ID'], cells)
    const more = sent + unavailable - examples.length
    if (more > 0) printLine(andMore(more))
  }
  printLine(`${isChanged ? 'sent' : 'would send'} ${plural(sent, 'record')} back from ${deadLetterTopic}`)
  for (const line of notes) printLine(line)
  if (!isChanged) note('nothing was changed')
}
