// moldau replay: copies a range of a topic to the same topic or to another one, which may be in another cluster.

import { createInterface } from 'node:readline/promises'
import type { Command } from 'commander'
import { MoldauError } from '../../../protocol/failure.ts'
import type { TimestampMs } from '../../../protocol/types.ts'
import { Claim, lastRunOf } from '../../operations/claims.ts'
import { ExpiryCheck, targetSettings } from '../../operations/expiry-check.ts'
import type { DeletedRange } from '../../operations/ranges.ts'
import { FILTERS_HELP, Filter } from '../../operations/records/filter/filter.ts'
import { parseRate, type Rate } from '../../operations/records/rate.ts'
import { timeText } from '../../operations/records/record-format.ts'
import { Copy } from '../../operations/replay-copy.ts'
import {
  countMatches,
  type Part,
  preview,
  rangesOf,
  refuseExpired,
  replayAction,
  timeFilters
} from '../../operations/replay-plan.ts'
import { unlessFailure } from '../../operations/requests/denied.ts'
import { parsePartitions } from '../../operations/requests/places.ts'
import type { Remote } from '../../operations/requests/remote.ts'
import { deletionWarnings, type RangeOptions, refuseDeleted } from '../../operations/requests/spans.ts'
import { together } from '../../operations/requests/together.ts'
import { checkWritable, type TopicInfo, topicsOf } from '../../operations/requests/topics.ts'
import { RecordDecoder } from '../../operations/schemas/decoder.ts'
import type { Translation } from '../../operations/schemas/translation.ts'
import { createInOtherCluster, createLike, whenKnown } from '../../operations/topics.ts'
import { type OutputFlags, withConnection, withOutput } from '../base/connection-flags.ts'
import { type Interrupt, interrupts } from '../base/interrupt.ts'
import { note, printJson, shellWord, tableText } from '../base/print.ts'
import { Progress, progressText, recordsText } from '../base/progress.ts'
import {
  allowExpiredOption,
  allowMissingOption,
  checkRangeFlags,
  exactOption,
  latenessOption,
  noExactOption,
  noteWarnings,
  openTransactionsOption,
  PLACES_HELP,
  parsed,
  parsedList,
  parsePlaceOf
} from '../base/record-flags.ts'
import { registryFor, withRegistryFlag } from '../base/registry-flags.ts'
import { addFilter, FilterReport } from './filter-flags.ts'
import {
  type Clusters,
  planTranslation,
  schemasJson,
  schemasText,
  type TargetFlags,
  withClusters,
  withTargetFlags
} from './replay-target.ts'

interface Flags extends TargetFlags, OutputFlags, RangeOptions {
  readonly partition?: readonly number[]
  readonly rate?: Rate
  readonly keepTimestamps?: boolean
  readonly allowExpired?: boolean
  readonly allowMissing?: boolean
  readonly create?: boolean
  readonly dryRun?: boolean
  readonly yes?: boolean
}

const HELP = `
${PLACES_HELP}

${FILTERS_HELP}

Copies get the current time as their timestamp, so that retention does not delete
them early. The headers moldau.replay.topic, .partition, .offset and .timestamp
identify the original record. Copies keep their partition if both topics have the
same partition count, and are partitioned by key otherwise. On a terminal, the
command shows what it will copy and prompts for confirmation.

With --into-profile, the target's address, credentials and registry come from
that profile alone. Missing schemas are registered there, and the copies get the
target's schema ids. A key whose id changes is partitioned by its new bytes.
--translate none copies all bytes unchanged.

Examples:
  moldau replay orders --profile prod --from 1h --into orders --into-profile dev
  moldau replay orders --from 2h --into orders --filter key=customer-1
  moldau replay orders --from 2026-12-18T09:00 --to 2026-12-18T10:00 \\
    --into orders-test --create --rate 1000/s`

export function define(command: Command): void {
  withOutput(withRegistryFlag(withConnection(command)))
    .argument('<TOPIC>')
    .requiredOption('--from <PLACE>', 'the offset or time of the first record', parsePlaceOf('--from'))
    .option('--to <PLACE>', 'stop before this offset or time (default: the current end)', parsePlaceOf('--to'))
    .addOption(exactOption())
    .addOption(noExactOption())
    .addOption(latenessOption())
    .addOption(openTransactionsOption())
    .addOption(allowMissingOption())
    .requiredOption('--into <TOPIC>', 'where to write the copies; may be the same topic')
  withTargetFlags(command)
    .option('-p, --partition <N>', 'only this partition; 0,2 for several', parsedList('--partition', parsePartitions))
    .option('--filter <FILTER>', 'only records that match; may be repeated', addFilter)
    .option('--rate <RATE>', 'a rate limit, such as 1000/s (records) or 5MB/s', parsed('--rate', parseRate))
    .option('--keep-timestamps', 'keep the original timestamps')
    .addOption(allowExpiredOption())
    .option('--create', 'create the target with the partitions and settings of TOPIC, if it is missing')
    .option('--dry-run', 'read the range and show what would be copied')
    .option('-y, --yes', 'do not prompt for confirmation')
    .addHelpText('after', HELP)
    .action(replay)
}

async function replay(name: string, flags: Flags): Promise<void> {
  const interrupt = interrupts()
  checkRangeFlags(flags)
  checkWritable(flags.into)
  await withClusters(flags, async clusters => {
    const { source: remote, where } = clusters
    const findingTarget = targetOf(clusters.target, flags.into)
    // The source is asked for last, because the lookup of its ranges reuses the latest metadata.
    const [topics, target] = await together([topicsOf(remote, [name]), findingTarget])
    const [topic] = topics as [TopicInfo]
    if (target === null && !flags.create && !flags.dryRun) {
      const message = `there is no topic '${flags.into}'${where}; add --create to create it with the settings of ${name}`
      throw new MoldauError('ERR_UNKNOWN_NAME', message)
    }
    const { spans: ranges, deleted, warnings } = await rangesOf(remote, topic, flags)
    const onDeleted = (lost: readonly DeletedRange[]): void =>
      flags.allowMissing ? noteWarnings(deletionWarnings(lost)) : refuseDeleted(lost, '--allow-missing')
    onDeleted(deleted)
    noteWarnings(warnings)
    const filter = new Filter(flags.filter ?? [])
    const report = new FilterReport(filter)
    const search = { filter, decoder: new RecordDecoder(await registryFor(remote, flags)) }
    if (flags.keepTimestamps && !flags.allowExpired) {
      const expiry = expiryCheck(clusters, name, target !== null)
      const check = { ...search, filter: new Filter(flags.filter ?? []), expiry, into: flags.into }
      await refuseExpired(remote, ranges, { ...check, signal: interrupt.signal })
    }
    const translation = await planTranslation(clusters, name, ranges, flags, interrupt.signal)
    if (interrupt.signal.aborted) return
    if (flags.dryRun) {
      const parts = await countMatches(remote, ranges, search, interrupt.signal)
      report.printNotes()
      if (interrupt.exitCode === null) printPlan({ name, parts, translation }, flags, target, where)
      translation?.refuseIncompatible()
      return
    }
    const action = replayAction(flags.into, ranges, flags.filter)
    const [lastRun, { parts, compression }] = await together([
      lastRunOf(clusters.target, action),
      preview(remote, ranges)
    ])
    process.stderr.write(planText(parts) + schemasText(translation))
    if (!(await isConfirmed(flags, where, interrupt.signal))) {
      process.exitCode = 1
      return note('nothing was copied')
    }
    const partitions = (target ?? (await createdLike(clusters, topic, flags.into))).partitions.length
    const copy = new Copy(remote, ranges, {
      into: flags.into,
      target: clusters.target,
      translation,
      keepPartition: partitions === topic.partitions.length,
      keepTimestamps: flags.keepTimestamps === true,
      ...search,
      onDeleted,
      rate: flags.rate ?? null,
      signal: interrupt.signal,
      compression
    })
    const total = ranges.reduce((sum, each) => sum + each.to - each.from, 0)
    const claim = await Claim.take(clusters.target, action, lastRun)
    await runCopy(copy, translation, total, interrupt).finally(() => claim.end())
    report.printNotes()
    if (flags.output === 'json')
      printJson(jsonOf({ name, parts: copy.completed(parts), translation }, flags, copy.written))
  })
  if (interrupt.exitCode !== null) process.exit(interrupt.exitCode)
}

function expiryCheck(clusters: Clusters, name: string, exists: boolean): ExpiryCheck {
  return new ExpiryCheck({
    settingsOf: into => targetSettings(clusters, name, into, exists),
    remedy: 'omit --keep-timestamps, or accept the loss with --allow-expired',
    warn: text => noteWarnings([text])
  })
}

async function runCopy(
  copy: Copy,
  translation: Translation | null,
  total: number,
  interrupt: Interrupt
): Promise<void> {
  try {
    await translation?.register(({ subject, version, id }) =>
      note(`registered ${subject} version ${version} with the id ${id}`)
    )
  } catch (error) {
    note('nothing was copied')
    noteRest(copy)
    throw error
  }
  const progress = new Progress(seconds => progressText(copy.done, total, seconds))
  try {
    await copy.run()
  } catch (error) {
    progress.stop()
    note(`${recordsText(copy.written)} copied`)
    noteRest(copy)
    throw error
  }
  progress.stop()
  note(`${recordsText(copy.written)} copied`)
  if (interrupt.signal.aborted) noteRest(copy)
}

/** Null if the topic does not exist. */
async function targetOf(remote: Remote, name: string): Promise<TopicInfo | null> {
  return (await unlessFailure('ERR_UNKNOWN_NAME', topicsOf(remote, [name]), []))[0] ?? null
}

interface Plan {
  readonly name: string
  readonly parts: readonly Part[]
  readonly translation: Translation | null
}

function jsonOf({ name, parts, translation }: Plan, { into, intoProfile }: Flags, copied: number): object {
  const result = { topic: name, into, copied, partitions: parts }
  return intoProfile === undefined ? result : { ...result, intoProfile, schemas: schemasJson(translation) }
}

function printPlan(plan: Plan, flags: Flags, target: TopicInfo | null, where: string): void {
  if (flags.output === 'json') {
    printJson(jsonOf(plan, flags, 0))
    return
  }
  const { parts, translation } = plan
  process.stdout.write(planText(parts) + schemasText(translation))
  const total = parts.reduce((sum, each) => sum + (each.records ?? 0), 0)
  const missing = target === null ? `, which does not exist yet${flags.create ? '' : ' (--create creates it)'}` : ''
  note(`${recordsText(total)} would be copied to ${flags.into}${where}${missing}`)
}

/** Asks for confirmation only on a terminal, because a script cannot answer. */
async function isConfirmed({ yes, into }: Flags, where: string, signal: AbortSignal): Promise<boolean> {
  if (yes || !process.stdin.isTTY || !process.stderr.isTTY) return true
  const terminal = createInterface({ input: process.stdin, output: process.stderr })
  // While readline waits for the answer, Ctrl-C reaches readline and not the process.
  terminal.on('SIGINT', () => process.emit('SIGINT', 'SIGINT'))
  try {
    return /^(y(es)?)?$/i.test((await terminal.question(`Copy them to ${into}${where}? [Y/n] `, { signal })).trim())
  } catch (error) {
    if (signal.aborted) return false
    throw error
  } finally {
    terminal.close()
  }
}

async function createdLike({ source, target, where }: Clusters, topic: TopicInfo, name: string): Promise<TopicInfo> {
  let omitted: readonly string[] = []
  if (target === source) await createLike(source, topic, name)
  else omitted = await createInOtherCluster(source, topic, target, name)
  const except = omitted.length === 0 ? '' : `, except ${omitted.join(', ')}`
  note(`created ${name}${where} with the partitions and settings of ${topic.name}${except}`)
  return await whenKnown(target, name)
}

/** Prints the commands that copy the remaining records: the user's own arguments with the remaining ranges. */
function noteRest(copy: Copy): void {
  const rest = copy.rest()
  if (rest.length === 0) return
  note('to copy the rest:')
  // The URL after --registry may have a password.
  const typed = argumentsWithoutRange(process.argv.slice(2)).map((each, at, all) =>
    each.startsWith('--registry=') || all[at - 1] === '--registry' ? each.replace(/\/\/[^/]*@/g, '//LOGIN@') : each
  )
  for (const { partition, from, to, times } of rest) {
    const range = [
      '-p',
      `${partition}`,
      '--from',
      `${from}`,
      '--to',
      `${to}`,
      ...(times ? timeFilters(times).flatMap(each => ['--filter', each]) : [])
    ]
    const words = typed.toSpliced(flagsEnd(typed), 0, ...range)
    note(`  moldau ${words.map(each => shellWord(each)).join(' ')}`)
  }
}

/** Whatever follows `--` is a name. */
function flagsEnd(typed: readonly string[]): number {
  return typed.includes('--') ? typed.indexOf('--') : typed.length
}

/** Removes --from, --to, --partition and --create from the arguments, in all forms that commander accepts. */
export function argumentsWithoutRange(typed: readonly string[]): readonly string[] {
  return typed.filter((each, index) => {
    const isValue = /^(--from|--to|--partition|-p)$/.test(typed[index - 1] ?? '')
    if (index >= flagsEnd(typed)) return true
    return !isValue && !/^(--(from|to|partition)(=|$)|-p|--create$)/.test(each)
  })
}

/** If the records were not counted, the table shows the number of offsets instead. */
function planText(parts: readonly Part[]): string {
  const time = (timestamp: TimestampMs | null): string | null => (timestamp === null ? null : timeText(timestamp))
  const rows = parts.map(each => {
    return [each.partition, each.from, each.to, each.records ?? each.to - each.from, time(each.first), time(each.last)]
  })
  const counted = parts.some(each => each.records !== null) ? 'RECORDS' : 'OFFSETS'
  return tableText(['PARTITION', 'FROM', 'TO', counted, 'FIRST', 'LAST'], rows)
}
