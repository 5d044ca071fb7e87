// moldau schema diff: the lines in which two versions or files differ.
import type { Command } from 'commander'
import picocolors from 'picocolors'
import { MoldauError } from '../../../protocol/failure.ts'
import type { RegistryClient, SchemaBody } from '../../operations/schemas/client.ts'
import { type DiffLine, diffOf } from '../../operations/schemas/diff.ts'
import { isFile } from '../../operations/schemas/files.ts'
import { versionIn, versionNamed, versionsNamed } from '../../operations/schemas/names.ts'
import { parseFile } from '../../operations/schemas/registration.ts'
import { printable, printJson, printLine } from '../base/print.ts'
import { withRegistry } from '../base/registry-flags.ts'
import { meansFile } from './check.ts'
import { type FileFlags, type Flags, readFile, subcommand, subjectArgument, withFileFlags } from './flags.ts'

interface Side {
  readonly name: string
  readonly body: SchemaBody
  readonly isFile: boolean
}

const CONTEXT_LINES = 3
/** In CI and on Windows, picocolors would also colour a pipe. */
const pc = picocolors.createColors(picocolors.isColorSupported && process.stdout.isTTY === true)

const HELP = `
  moldau schema diff SUBJECT              the last two versions
  moldau schema diff SUBJECT 2            version 2 and the latest
  moldau schema diff SUBJECT 2 5
  moldau schema diff SUBJECT order.avsc   the latest version and a file
  moldau schema diff old.avsc new.avsc    without a broker`

export function defineDiff(parent: Command): void {
  withFileFlags(subcommand(parent, 'diff', 'Show how two versions or files differ.'))
    .addArgument(subjectArgument('<SUBJECT>', 'a subject, or an older file'))
    .argument('[OLD]', 'a version or a file')
    .argument('[NEW]', 'a version or a file')
    .addHelpText('after', HELP)
    .action(diff)
}

async function diff(
  subject: string,
  first: string | undefined,
  second: string | undefined,
  flags: Flags & FileFlags
): Promise<void> {
  const isOfFiles =
    first !== undefined && second === undefined && versionIn(first) === null && meansFile(subject, first)
  const sides = isOfFiles
    ? [await fileSide(null, subject, subject, flags), await fileSide(null, first, first, flags)]
    : await withRegistry(flags, async client => {
        const found: Side[] = []
        for (const name of await namesOf(client, subject, first, second))
          found.push(await sideOf(client, subject, name, flags))
        return found
      })
  // A file has only its text.
  const isTextOnly = sides.some(each => each.isFile)
  const [older, newer] = sides.map(({ name, body }) => {
    return { name, body: isTextOnly ? { schemaType: body.schemaType, schema: body.schema, references: [] } : body }
  }) as [Side, Side]
  const lines = diffOf(older.body, newer.body)
  const isSame = lines.every(each => each.kind === 'same')
  if (flags.output === 'json') return printJson({ old: older.name, new: newer.name, isSame, lines })
  if (isSame) return printLine(`${older.name} and ${newer.name} are the same`)
  printLine(`--- ${older.name}\n+++ ${newer.name}`)
  process.stdout.write(changedParts(lines).join(''))
}

async function namesOf(
  client: RegistryClient,
  subject: string,
  first?: string,
  second?: string
): Promise<readonly string[]> {
  if (first !== undefined)
    return second !== undefined ? [first, second] : versionIn(first) === null ? ['latest', first] : [first, 'latest']
  const versions = await versionsNamed(client, subject)
  if (versions.length > 1) return versions.slice(-2).map(String)
  throw new MoldauError(
    'ERR_UNKNOWN_NAME',
    `${subject} has only version ${versions[0]}; name a file to compare it with`
  )
}

async function sideOf(client: RegistryClient, subject: string, name: string, flags: FileFlags): Promise<Side> {
  const version = versionIn(name)
  if (version === null) {
    if (isFile(name)) return await fileSide(client, subject, name, flags)
    throw new MoldauError('ERR_USAGE', `'${name}' is neither a version nor a file`)
  }
  const body = await versionNamed(client, subject, version, { deleted: version !== 'latest' })
  return { name: `${subject} version ${body.version}`, body, isFile: false }
}

/** The text is the one that a registry would store, so blanks and comments make no difference. */
async function fileSide(client: RegistryClient | null, subject: string, path: string, flags: FileFlags): Promise<Side> {
  const { type, text } = await parseFile(client, await readFile(path, subject, flags), false)
  return { name: path, body: { schemaType: type, schema: text, references: [] }, isFile: true }
}

function changedParts(lines: readonly DiffLine[]): readonly string[] {
  const isShown = (at: number): boolean =>
    lines.slice(Math.max(0, at - CONTEXT_LINES), at + CONTEXT_LINES + 1).some(each => each.kind !== 'same')
  return lines.flatMap(({ kind, text }, at) => {
    if (!isShown(at)) return at === 0 || isShown(at - 1) ? [`${pc.dim('...')}\n`] : []
    const shown = printable(text)
    return [`${kind === 'same' ? ` ${shown}` : kind === 'added' ? pc.green(`+${shown}`) : pc.red(`-${shown}`)}\n`]
  })
}
