// moldau schema export and import: all versions with their ids, and the configs and modes.
import { writeFileSync } from 'node:fs'
import { buffer } from 'node:stream/consumers'
import type { Command } from 'commander'
import { decodeText } from '../../../broker/config/sources/file-text.ts'
import { isContextScope } from '../../../broker/features/schemas/registry/subjects.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { readInputFile } from '../../operations/input-file.ts'
import { plural } from '../../operations/quantities.ts'
import { REGISTRY_URL, registryAt } from '../../operations/schemas/by-url.ts'
import { RegistryClient } from '../../operations/schemas/client.ts'
import { type Contents, contentsOf, contentsText, parseContents } from '../../operations/schemas/contents.ts'
import { prepareImport, runImport } from '../../operations/schemas/import.ts'
import { type ImportPlan, missingReferences } from '../../operations/schemas/import-plan.ts'
import { onDisk } from '../../operations/secure/private-files.ts'
import { commandText } from '../../operations/shell-command.ts'
import { readClientProperties } from '../base/connection-flags.ts'
import { interrupts } from '../base/interrupt.ts'
import { Output } from '../base/output.ts'
import { note, printableJson, printJson, printLine } from '../base/print.ts'
import { Progress } from '../base/progress.ts'
import { withRegistry } from '../base/registry-flags.ts'
import { type Flags, subcommand } from './flags.ts'

interface ImportFlags extends Flags {
  readonly from?: string
  readonly fromConfig?: string
  readonly dryRun?: boolean
}

export function defineTransfer(parent: Command): void {
  subcommand(parent, 'export', 'Write all versions with their ids, and the configs and modes, as JSON.')
    .argument('[FILE]', 'default: standard output')
    .action(exportAll)
  subcommand(
    parent,
    'import',
    'Import schemas from an export or a running registry, preserving their ids. Safe to repeat.'
  )
    .argument('[FILE]', 'an export; - is standard input')
    .option('--from <URL>', 'copy this registry')
    .option('--from-config <FILE>', `its credentials, and its ${REGISTRY_URL}, as the properties of a client`)
    .option('--dry-run', 'only count what would be changed, and look for conflicts')
    .action(importAll)
}

function summaryOf({ versions }: Contents): string {
  return `${plural(versions.length, 'version')} of ${plural(new Set(versions.map(each => each.subject)).size, 'subject')}`
}

async function exportAll(path: string | undefined, flags: Flags): Promise<void> {
  const contents = await withRegistry(flags, client => contentsOf(client))
  const text = `${printableJson(contentsText(contents))}\n`
  if (path === undefined || path === '-') await printWhole(text)
  else onDisk(path, () => writeFileSync(path, text))
  note(`exported ${summaryOf(contents)}`)
  for (const each of missingReferences(contents)) {
    note(`moldau: the export refers to ${each}, but lacks it; check your permissions`)
    process.exitCode = 1
  }
}

async function importAll(path: string | undefined, flags: ImportFlags): Promise<void> {
  const wanted = await wantedOf(path, flags)
  await withRegistry(flags, async client => {
    const plan = await prepareImport(client, wanted)
    if (!flags.dryRun && changesOf(plan) + plan.reserved.length > 0) await run(client, wanted, plan)
    printResult(wanted, plan, flags)
    for (const subject of plan.leftInImport) {
      note(
        `${subject} is still in the mode IMPORT; to end that: ${commandText(['schema', 'config'], [subject], ['--unset', 'mode'])}`
      )
    }
  })
}

function printResult(wanted: Contents, plan: ImportPlan, { output, dryRun = false }: ImportFlags): void {
  const added = plan.added.length
  const deleted = plan.deleted.length
  const configs = plan.configs.length
  const modes = plan.modes.length
  const present = wanted.versions.length - added
  if (output === 'json') printJson({ added, present, deleted, configs, modes, isDryRun: dryRun })
  else if (changesOf(plan) === 0) printLine(`nothing to import: the registry has ${summaryOf(wanted)} already`)
  else {
    const versions = `${plural(added, 'version')}, ${plural(deleted, 'soft deletion')}`
    const settings = `${plural(configs, 'config')} and ${plural(modes, 'mode')}`
    const kept = present > 0 ? `; ${plural(present, 'version was', 'versions were')} there` : ''
    printLine(`${dryRun ? 'would import' : 'imported'} ${versions}, ${settings}${kept}`)
  }
}

const changesOf = ({ added, deleted, configs, modes }: ImportPlan): number =>
  added.length + deleted.length + configs.length + modes.length

async function run(client: RegistryClient, wanted: Contents, plan: ImportPlan): Promise<void> {
  const interrupt = interrupts()
  let done = 0
  const progress = new Progress(() => `${done} of ${plural(plan.added.length, 'version')}`)
  await runImport(client, plan, { signal: interrupt.signal, onAdded: () => done++ }).finally(() => progress.stop())
  if (interrupt.exitCode !== null) {
    note(`stopped after ${plural(done, 'version')}; the same command imports the rest`)
    process.exit(interrupt.exitCode)
  }
  // A registry may answer with success and keep another version number.
  const { added, reserved } = await prepareImport(client, wanted)
  for (const { context, id } of reserved)
    note(
      `moldau: the source has used ids up to ${id} in the context '${context}', and this registry may give some again`
    )
  const [missing] = added
  if (missing === undefined) return
  throw new MoldauError(
    'ERR_REQUEST_FAILED',
    `the registry has accepted ${missing.subject} version ${missing.version}, but does not have it`
  )
}

async function wantedOf(path: string | undefined, { from, fromConfig }: ImportFlags): Promise<Contents> {
  if ((path === undefined) === (from === undefined && fromConfig === undefined)) {
    throw new MoldauError('ERR_USAGE', "write 'moldau schema import FILE' or 'moldau schema import --from URL'")
  }
  if (path !== undefined) {
    if (/^https?:\/\//i.test(path)) throw new MoldauError('ERR_USAGE', 'write --from before the URL of a registry')
    const title = path === '-' ? 'standard input' : path
    const bytes = path === '-' ? await buffer(process.stdin) : readInputFile(path, 'the export', 'ERR_USAGE')
    return parseContents(decodeText(bytes, title), title)
  }
  const properties = new Map(fromConfig === undefined ? [] : readClientProperties(fromConfig, '--from-config'))
  if (from !== undefined) properties.set(REGISTRY_URL, from)
  const source = await registryAt(properties, from === undefined ? `${REGISTRY_URL} in ${fromConfig}` : '--from')
  const { settings, ...others } = await contentsOf(new RegistryClient(source.call))
  // A registry is often made read-only as a whole while it is copied, which must not close the new one.
  // Karapace gives READWRITE for each subject, which would exempt them all from a later READONLY of the registry.
  const general = settings.find(each => each.scope === null)?.mode
  const isOwn = ({ scope, mode }: Contents['settings'][number]): boolean =>
    scope !== null && !isContextScope(scope) && (mode !== 'READWRITE' || mode !== general)
  return { ...others, settings: settings.map(each => (isOwn(each) ? each : { ...each, mode: null })) }
}

async function printWhole(text: string): Promise<void> {
  const output = new Output()
  output.add([Buffer.from(text)])
  await output.flush(output.closed)
}
