// moldau quarantine: lists, exports and removes the records that brokers have taken out of their logs.
import { type Command, Option } from 'commander'
import { INTERNAL_TOPICS, METADATA_TOPIC } from '../../../protocol/constants.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import { firstLines } from '../../../protocol/listing.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { QUARANTINE_KINDS } from '../../../storage/catalog/quarantine.ts'
import { nameOf } from '../../operations/balance/layout.ts'
import { bytesText, plural } from '../../operations/quantities.ts'
import { type Entry, exportedLines, quarantinedOn, removeQuarantined } from '../../operations/replicas/quarantine.ts'
import type { Remote } from '../../operations/requests/remote.ts'
import { type ConfirmFlags, confirm, yesOption } from '../base/confirm.ts'
import {
  type ConnectionFlags,
  clusterText,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from '../base/connection-flags.ts'
import { Output } from '../base/output.ts'
import { note, printableJson, printJson, printLine, printTable } from '../base/print.ts'
import { parsedList } from '../base/record-flags.ts'
import { parseNodeId } from '../cluster/moves.ts'
import { brokersNamed } from './disk.ts'

interface Flags extends ConnectionFlags, OutputFlags, ConfirmFlags {
  readonly broker?: readonly BrokerId[]
  readonly kind?: string
  readonly undecided?: boolean
  readonly all?: boolean
  readonly dryRun?: boolean
}

const ENTRIES_SHOWN = 20
const LIST_HELP = `
Kinds:
  truncated    removed by an election; may have been acknowledged
  uncommitted  removed after an outage; not acknowledged with acks=all
  replica      a whole log that was replaced, or that the metadata lacks
  fragment     part of a segment that log recovery or a repair has removed
  journal      a journal file that could not be replayed`
const EXPORT_HELP = `
Aborted transactions are left out. Anything else that is left out, such as
corrupt bytes, is reported, and the exit code is then 1.

Example:
  moldau quarantine export orders --kind truncated > lost.jsonl
  moldau produce --json --same-partitions < lost.jsonl`

export function define(command: Command): void {
  withOutput(withSelection(command.command('list')))
    .description('List the quarantined data of the brokers.')
    .addHelpText('after', LIST_HELP)
    .action(action(list))
  withSelection(command.command('export'))
    .description("Print quarantined records as JSON lines for 'moldau produce --json'.")
    .option('--undecided', 'include transactions whose outcome is unknown')
    .addHelpText('after', EXPORT_HELP)
    .action(action(exportRecords))
  withSelection(command.command('remove'))
    .description('Delete quarantined data permanently.')
    .option('--all', 'select everything, if neither NAME nor --kind is given')
    .option('--dry-run', 'only show what would be deleted')
    .addOption(yesOption())
    .action((names: readonly string[], flags: Flags) => {
      if (names.length > 0 || flags.kind !== undefined || flags.all) return action(remove)(names, flags)
      throw new MoldauError('ERR_USAGE', 'select what to remove with NAME, --kind or --all')
    })
}

function withSelection(command: Command): Command {
  return withConnection(command)
    .argument('[NAME...]', 'a topic, orders:1 for a partition, or the name or path of an entry')
    .option('--broker <ID>', 'only this broker; may be repeated', parsedList('--broker', parseNodeId))
    .addOption(new Option('--kind <KIND>', 'only entries of this kind').choices(QUARANTINE_KINDS))
}

/** Runs `work` on the selected entries. */
function action(work: (entries: readonly Entry[], flags: Flags, remote: Remote) => void | Promise<void>) {
  return (names: readonly string[], flags: Flags): Promise<void> =>
    withRemote(flags, async remote => {
      const brokers = new Set(await brokersNamed(remote, flags.broker ?? []))
      const all = await Promise.all([...brokers].map(id => quarantinedOn(remote, id, reportOmission)))
      const entries = all.flat().filter(each => flags.kind === undefined || each.kind === flags.kind)
      const unknown = names.find(name => !entries.some(each => isNamed(each, name)))
      if (unknown !== undefined && work !== list)
        throw new MoldauError(
          'ERR_UNKNOWN_NAME',
          `no quarantined data matches '${unknown}'; see 'moldau quarantine list'`
        )
      const selected = entries.filter(each => names.length === 0 || names.some(name => isNamed(each, name)))
      if (selected.length === 0 && flags.output !== 'json') note('no quarantined data was found')
      else await work(selected, flags, remote)
    })
}

/** The broker may run on another system than this command. */
function isNamed(entry: Entry, name: string): boolean {
  const withSlashes = (text: string): string => text.replaceAll('\\', '/')
  const spellings = [entry.topic, nameOf(entry), entry.name, `${withSlashes(entry.directory)}/${entry.name}`]
  return name !== '' && spellings.includes(withSlashes(name))
}

function reportOmission(text: string): void {
  note(`moldau: ${text}`)
  process.exitCode = 1
}

function sizeText({ files }: Entry): string {
  return bytesText(files.reduce((sum, each) => sum + each.bytes, 0))
}

function entryText(entry: Entry): string {
  return `${entry.name} on broker ${entry.broker} (${entry.kind}, ${sizeText(entry)})`
}

function list(entries: readonly Entry[], { output }: Flags): void {
  const rowOf = (entry: Entry) => [
    entry.broker,
    entry.kind,
    sizeText(entry),
    new Date(entry.modifiedMs).toISOString(),
    entry.name,
    entry.directory
  ]
  if (output === 'json') printJson(entries)
  else printTable(['BROKER', 'KIND', 'SIZE', 'MODIFIED', 'NAME', 'DIRECTORY'], entries.map(rowOf))
}

async function exportRecords(entries: readonly Entry[], flags: Flags, remote: Remote): Promise<void> {
  // Writing a replaced replica back together with a few lost records would duplicate a whole partition.
  const kinds = [...new Set(entries.map(each => each.kind))]
  if (kinds.length > 1)
    throw new MoldauError('ERR_USAGE', `the entries have several kinds (${kinds.join(', ')}); choose one with --kind`)
  const options = { includesUndecided: flags.undecided === true, onOmission: reportOmission }
  const output = new Output()
  let count = 0
  for (const group of groupedBy(entries, nameOf).values()) {
    const { topic } = group[0]
    if (topic === '' || topic === METADATA_TOPIC || INTERNAL_TOPICS.has(topic)) {
      for (const entry of group) reportOmission(`skipped ${entryText(entry)}: internal data cannot be produced`)
      continue
    }
    for await (const lines of exportedLines(remote, group.toSorted(byFirstOffset), options)) {
      count += lines.length
      const isFull = output.add(lines.map(line => Buffer.from(`${printableJson(line)}\n`)))
      if (isFull && !(await output.flush(output.closed))) return
    }
  }
  if (await output.flush(output.closed))
    note(
      `${plural(count, 'record')} exported; those that the topic still has, or that a producer has sent again, would be duplicates`
    )
}

/** A file is named after its first offset. */
function byFirstOffset(left: Entry, right: Entry): number {
  const firstFileOf = ({ files, name }: Entry): string => files[0]?.name || name
  return firstFileOf(left).localeCompare(firstFileOf(right))
}

async function remove(entries: readonly Entry[], flags: Flags, remote: Remote): Promise<void> {
  if (flags.dryRun) return printLine(entries.map(each => `would remove ${entryText(each)}`).join('\n'))
  await confirm(flags, () => ({
    lines: firstLines(entries.map(entryText), ENTRIES_SHOWN),
    question: `Permanently delete ${plural(entries.length, 'entry', 'entries')} from ${clusterText(remote, flags)}?`
  }))
  for (const entry of entries) {
    await removeQuarantined(remote, entry)
    printLine(`removed ${entryText(entry)}`)
  }
}
