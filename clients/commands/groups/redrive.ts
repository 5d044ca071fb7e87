// moldau group redrive and dismiss: send the dead letters of a group or queue back to their topics, or give them up.

import type { Command } from 'commander'
import { MoldauError } from '../../../protocol/failure.ts'
import { andMore } from '../../../protocol/listing.ts'
import { plural } from '../../operations/quantities.ts'
import { Filter } from '../../operations/records/filter/filter.ts'
import { planRedrive, type RedriveResult, redrive } from '../../operations/redrive.ts'
import { RecordDecoder } from '../../operations/schemas/decoder.ts'
import { type ConfirmFlags, canAsk, confirm, yesOption } from '../base/confirm.ts'
import { type OutputFlags, withConnection, withOutput, withRemote } from '../base/connection-flags.ts'
import { interrupts } from '../base/interrupt.ts'
import { note, printable, printJson, printLine, printTable } from '../base/print.ts'
import { parseCount, parsed, parsedList } from '../base/record-flags.ts'
import { type RegistryFlags, registryFor, withRegistryFlag } from '../base/registry-flags.ts'
import { addFilter, FilterReport } from '../records/filter-flags.ts'

interface Flags extends RegistryFlags, OutputFlags, ConfirmFlags {
  readonly dryRun?: boolean
  readonly mark?: boolean
  readonly number?: number
  readonly from?: string
  readonly filter?: readonly string[]
  readonly id?: readonly string[]
}

const HELP = `
Each record is appended to its partition again, with its original key, value and
headers. If another group would process it again, or if it would replace a newer
value of its key, nothing is sent until you confirm. A script confirms with --yes.

The dead letters stay in their topic. The share group GROUP.redrive stores which
of them were sent, so a second or an interrupted run continues from there.`

const DISMISS_HELP = `
The dead letters stay in their topic, but no redrive sends them, and no warning
or alert counts them. 'moldau group seek GROUP.redrive --to start' undoes this
and all redrives.`

export function defineRedrive(command: Command): void {
  withSelection(command, 'sent')
    .option('--mark', 'add the origin and group headers even without other readers')
    .description('Send the dead letters of a group or queue back to their topics.')
    .addHelpText('after', HELP)
    .action((group: string, flags: Flags) => run(group, flags, false))
}

export function defineDismiss(command: Command): void {
  withSelection(command, 'dismissed')
    .description('Give up dead letters that will never succeed.')
    .addHelpText('after', DISMISS_HELP)
    .action((group: string, flags: Flags) => run(group, flags, true))
}

function withSelection(command: Command, verb: string): Command {
  return withOutput(withRegistryFlag(withConnection(command)))
    .argument('<GROUP>')
    .option('--dry-run', `only show what would be ${verb}`)
    .option('-n, --number <N>', 'at most this many dead letters', parsed('--number', parseCount))
    .option('--filter <FILTER>', 'only dead letters that match, as in consume; may be repeated', addFilter)
    .option(
      '--id <ID>',
      'only this dead letter, such as 0@7 from --dry-run; may be repeated',
      parsedList('--id', text => text.split(','))
    )
    .option('--from <TOPIC>', "the dead-letter topic (default: the group's)")
    .addOption(yesOption())
}

async function run(group: string, flags: Flags, dismisses: boolean): Promise<void> {
  const { dryRun, number: max, from, id: ids } = flags
  const filter = new Filter(flags.filter ?? [])
  const interrupt = interrupts()
  const ask = async (question: string): Promise<void> => {
    // Nothing has changed yet, so Ctrl-C need not wait for anything.
    const exit = (): never => process.exit(interrupt.exitCode)
    interrupt.signal.addEventListener('abort', exit)
    await confirm(flags, () => ({ lines: [], question }))
    interrupt.signal.removeEventListener('abort', exit)
  }
  const confirmRisks = async (risks: readonly string[]): Promise<void> => {
    for (const risk of risks) note(`moldau: ${printable(risk)}`)
    if (!flags.yes && !canAsk())
      throw new MoldauError('ERR_NOT_CONFIRMED', 'nothing was sent; add --yes to send the records anyway')
    await ask('Send them anyway?')
  }
  const dismissesAll = dismisses && !dryRun && ids === undefined && max === undefined && filter.isEmpty
  const result = await withRemote(flags, async remote => {
    const search = { filter, decoder: new RecordDecoder(await registryFor(remote, flags)) }
    const options = {
      dryRun,
      dismisses,
      marksAll: flags.mark,
      confirm: confirmRisks,
      max,
      examplesMax: dryRun ? max : undefined,
      from,
      ids,
      search,
      signal: interrupt.signal
    }
    if (!dismissesAll || flags.yes || !canAsk()) return await redrive(remote, group, options)
    const previewed = await planRedrive(remote, group, options)
    const question = `Dismiss ${plural(previewed.result.dismissed ?? 0, 'dead letter')} of ${group}?`
    if (!interrupt.signal.aborted) await ask(question)
    return await redrive(remote, group, { ...options, previewed })
  })
  new FilterReport(filter).printNotes()
  if (flags.output === 'json') printJson(result)
  else printResult(result)
  if (interrupt.exitCode !== null) process.exitCode = interrupt.exitCode
}

function printResult(result: RedriveResult): void {
  const { isChanged, deadLetterTopic, sent, unavailable, dismissed, examples, notes, risks } = result
  if (!isChanged && examples.length > 0) {
    const cells = examples.map(({ topic, partition, offset, deliveries, reason, value, id }) => {
      return [printable(topic), partition, offset, deliveries, printable(reason), value && printable(value), id]
    })
    printTable(['TOPIC', 'PARTITION', 'OFFSET', 'DELIVERIES', 'REASON', 'VALUE', 'ID'], cells)
    const more = (dismissed ?? sent + unavailable) - examples.length
    if (more > 0) printLine(andMore(more))
  }
  if (dismissed !== undefined)
    printLine(`${isChanged ? 'dismissed' : 'would dismiss'} ${plural(dismissed, 'dead letter')} in ${deadLetterTopic}`)
  else printLine(`${isChanged ? 'sent' : 'would send'} ${plural(sent, 'record')} back from ${deadLetterTopic}`)
  for (const line of notes) printLine(line)
  if (isChanged) return
  for (const risk of risks) printLine(printable(risk))
  if (risks.length > 0) printLine('So the redrive needs a confirmation, or --yes.')
  note('nothing was changed')
}
