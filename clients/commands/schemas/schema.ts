// moldau schema: list, get, register and delete. The other subcommands have files of their own.
import { type Command, InvalidArgumentError } from 'commander'
import { MoldauError } from '../../../protocol/failure.ts'
import { type RegistryClient, RegistryError, unlessMissing, type VersionName } from '../../operations/schemas/client.ts'
import { readEach } from '../../operations/schemas/contents.ts'
import { isFile } from '../../operations/schemas/files.ts'
import { parseVersion, versionNamed, versionsNamed, versionsText } from '../../operations/schemas/names.ts'
import { readableText } from '../../operations/schemas/readable.ts'
import { type Registration, registerAll } from '../../operations/schemas/registration.ts'
import { type ConfirmFlags, confirm, yesOption } from '../base/confirm.ts'
import { hint, printJson, printLine, printTable } from '../base/print.ts'
import { withRegistry } from '../base/registry-flags.ts'
import { defineCheck } from './check.ts'
import { defineConfig } from './config.ts'
import { defineDiff } from './diff.ts'
import { type FileFlags, type Flags, readFile, subcommand, subjectArgument, withFileFlags } from './flags.ts'
import { defineTransfer } from './transfer.ts'

const STILL_REFERENCED = 42206
const REFERRERS_NAMED = 10

const HELP = `
The commands use the broker's registry, with your user and permissions, or the
one given with --registry URL.

Examples:
  moldau schema register orders-value order.avsc
  moldau schema check orders-value order.avsc
  moldau schema diff orders-value
  moldau schema import --from http://old-registry:8081`

export function define(command: Command): void {
  command.addHelpText('after', HELP)
  subcommand(command, 'list', 'List the subjects, or the versions of one.')
    .addArgument(subjectArgument('[SUBJECT]'))
    .option('--deleted', 'include soft-deleted subjects or versions')
    .action((subject: string | undefined, flags: ListFlags) =>
      withRegistry(flags, client =>
        subject === undefined ? list(client, flags) : listVersions(client, subject, flags)
      )
    )
  subcommand(command, 'get', 'Print a schema: a version of a subject, or the one with an id.')
    .addArgument(subjectArgument('[SUBJECT]', 'with --id, it only selects the context'))
    .argument('[VERSION]', 'a number (default: latest)', parseVersion)
    .option('--id <ID>', 'the id or guid that a record has', parseId)
    .option('--deleted', 'include soft-deleted versions')
    .action(get)
  withFileFlags(
    subcommand(command, 'register', 'Add a file as the next version of a subject, after the files that it imports.')
  )
    .addArgument(subjectArgument('<SUBJECT>', 'for the values of a topic: TOPIC-value'))
    .argument('<FILE>', '.avsc, .proto or .json')
    .option('--normalize', 'normalize the schema, so that the order of properties does not matter')
    .action(register)
  defineCheck(command)
  defineDiff(command)
  subcommand(
    command,
    'delete',
    'Delete a subject, or one version. Its records can still be decoded, unless --permanent.'
  )
    .addArgument(subjectArgument('<SUBJECT>'))
    .argument('[VERSION]', 'a number, or latest (default: all)', parseVersion)
    .option('--permanent', 'also remove the schemas and their ids')
    .addOption(yesOption())
    .action(remove)
  defineConfig(command)
  defineTransfer(command)
}

function parseId(text: string): number | string {
  if (/^\d{1,10}$/.test(text)) return Number(text)
  if (/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(text)) return text.toLowerCase()
  throw new InvalidArgumentError('It must be a number or a guid.')
}

interface ListFlags extends Flags {
  readonly deleted?: boolean
}

async function list(client: RegistryClient, { deleted = false, output }: ListFlags): Promise<void> {
  const live = new Set(await client.subjects())
  const found = await readEach(deleted ? await client.subjects({ deleted }) : [...live], async subject => {
    const versions = (await unlessMissing(client.versions(subject, { deleted }))) ?? []
    const latest = await unlessMissing(client.version(subject, versions.at(-1) ?? 'latest', { deleted }))
    if (latest === null) return []
    const { compatibility = null } = await client.configInForce(subject)
    return [{ subject, type: latest.schemaType, versions, id: latest.id, compatibility, deleted: !live.has(subject) }]
  })
  const subjects = found.flat()
  if (output === 'json') return printJson(subjects)
  if (subjects.length === 0) return printLine('There are no subjects yet. Add one: moldau schema register SUBJECT FILE')
  const rows = subjects.map(({ subject, type, versions, id, compatibility, deleted }) => {
    return [subject, type, versions.length, versions.at(-1), id, compatibility, deleted ? 'deleted' : '']
  })
  printTable(['SUBJECT', 'TYPE', 'VERSIONS', 'LATEST', 'ID', 'COMPATIBILITY', ''], rows)
}

async function listVersions(
  client: RegistryClient,
  subject: string,
  { deleted = false, output }: ListFlags
): Promise<void> {
  const numbers = await versionsNamed(client, subject, { deleted })
  const live = new Set(deleted ? await unlessMissing(client.versions(subject)) : numbers)
  const versions = await readEach(numbers, async version => {
    return { ...(await client.version(subject, version, { deleted })), deleted: !live.has(version) }
  })
  if (output === 'json') return printJson(versions)
  const rows = versions.map(({ version, id, schemaType, references, deleted }) => {
    const referenced = references.map(each => `${each.subject}:${each.version}`).join(', ')
    return [version, id, schemaType, referenced || '-', deleted ? 'deleted' : '']
  })
  printTable(['VERSION', 'ID', 'TYPE', 'REFERENCES', ''], rows)
}

interface GetFlags extends ListFlags {
  readonly id?: number | string
}

async function get(subject: string | undefined, version: VersionName | undefined, flags: GetFlags): Promise<void> {
  const { id, deleted = false } = flags
  if (id === undefined ? subject === undefined : version !== undefined) {
    throw new MoldauError('ERR_USAGE', "write 'moldau schema get SUBJECT [VERSION]' or 'moldau schema get --id ID'")
  }
  const found = await withRegistry(flags, async client => {
    if (id === undefined) return await versionNamed(client, subject as string, version ?? 'latest', { deleted })
    const body = await unlessMissing(
      typeof id === 'number' ? client.schemaWithId(id, subject) : client.schemaWithGuid(id)
    )
    if (body === null) throw new MoldauError('ERR_UNKNOWN_NAME', `there is no schema with the id ${id}`)
    if (typeof id === 'string') return { guid: id, ...body }
    return { id, ...body, versions: (await unlessMissing(client.versionsWithId(id, subject, { deleted }))) ?? [] }
  })
  if (flags.output === 'json') return printJson(found)
  const places = 'version' in found ? [found] : 'versions' in found ? found.versions : []
  const names = [
    ...places.map(each => `${each.subject} version ${each.version}`),
    ...('id' in found ? [`id ${found.id}`] : [])
  ]
  hint([...names, found.schemaType].join(', '))
  for (const each of found.references) hint(`${each.name} is ${each.subject} version ${each.version}`)
  printLine(readableText(found).replaceAll('\r\n', '\n'))
}

async function register(
  subject: string,
  path: string,
  flags: Flags & FileFlags & { readonly normalize?: boolean }
): Promise<void> {
  if (!isFile(path) && isFile(subject)) {
    throw new MoldauError('ERR_USAGE', `the subject comes first; write 'moldau schema register ${path} ${subject}'`)
  }
  const file = await readFile(path, subject, flags)
  const isJson = flags.output === 'json'
  const onNew = ({ subject, version, id }: Registration): void => {
    if (!isJson) printLine(`registered ${subject} version ${version} with the id ${id}`)
  }
  const all = await withRegistry(flags, client =>
    registerAll(client, file, { normalize: flags.normalize === true, onNew })
  )
  const results = all.map(({ subject, version, id, schemaType, isNew, file }) => ({
    subject,
    version,
    id,
    schemaType,
    isNew,
    file
  }))
  const root = all.at(-1) as Registration
  if (isJson) printJson({ ...results.at(-1), imports: results.slice(0, -1) })
  else if (!root.isNew)
    printLine(`${root.subject} has this schema already: version ${root.version} with the id ${root.id}`)
}

async function remove(
  subject: string,
  typed: VersionName | undefined,
  flags: Flags & ConfirmFlags & { readonly permanent?: boolean }
): Promise<void> {
  const { permanent = false } = flags
  const versions = await withRegistry(flags, async (client, name) => {
    // `latest` is read once, so that the question and both steps are about the same version.
    const version =
      typed === undefined
        ? null
        : (await versionNamed(client, subject, typed, { deleted: permanent && typed !== 'latest' })).version
    const versions = version === null ? await versionsNamed(client, subject, { deleted: permanent }) : [version]
    const effect = permanent
      ? 'Records that were written with them cannot be decoded any more, unless another subject has the same schema.'
      : 'Records that were written with them can still be decoded.'
    const question = `Delete ${permanent ? 'permanently ' : ''}from ${name}?`
    await confirm(flags, () => ({ lines: [`${subject}: ${versionsText(versions)}`, effect], question }))
    const softly = client.delete(subject, version).catch(error => explainRefusal(error, client, subject, versions))
    // Before a permanent deletion, they may be soft-deleted already.
    await (permanent ? unlessMissing(softly) : softly)
    if (!permanent) return versions
    await client.delete(subject, version, { permanent }).catch(error => {
      if (!(error instanceof RegistryError)) throw error
      const advice = error.errorCode === STILL_REFERENCED ? ' Delete what refers to it permanently first.' : ''
      throw new MoldauError(error.code, `${subject} is only soft-deleted: ${error.message}${advice}`)
    })
    return versions
  })
  if (flags.output === 'json') printJson({ subject, versions, permanent })
  else printLine(`${permanent ? 'permanently deleted' : 'soft-deleted'} ${versionsText(versions)} of ${subject}`)
}

/** Rethrows the error. A registry does not say which versions refer to the one that it keeps. */
async function explainRefusal(
  error: unknown,
  client: RegistryClient,
  subject: string,
  versions: readonly number[]
): Promise<never> {
  if (!(error instanceof RegistryError) || error.errorCode !== STILL_REFERENCED) throw error
  const ids = await readEach(versions, async each => (await unlessMissing(client.referrersOf(subject, each))) ?? [])
  const named = [...new Set(ids.flat())].slice(0, REFERRERS_NAMED)
  const found = await readEach(named, async id => (await unlessMissing(client.versionsWithId(id, subject))) ?? [])
  const names = found.flat().map(each => `${each.subject} version ${each.version}`)
  if (names.length === 0) throw error
  throw new MoldauError(error.code, `other schemas refer to ${subject}; delete them first: ${names.join(', ')}`)
}
