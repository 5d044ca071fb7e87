// moldau schema check: whether a file is compatible with a subject or with older files. Its exit codes are for CI.
import { resolve } from 'node:path'
import type { Command } from 'commander'
import { COMPATIBILITY_LEVELS } from '../../../protocol/constants.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { checkAgainstFiles, checkAgainstSubject, type Verdict } from '../../operations/schemas/check.ts'
import type { VersionName } from '../../operations/schemas/client.ts'
import { isFile, type SchemaFile } from '../../operations/schemas/files.ts'
import { parseVersion } from '../../operations/schemas/names.ts'
import { printable, printJson, printLine } from '../base/print.ts'
import { parsed } from '../base/record-flags.ts'
import { withRegistry } from '../base/registry-flags.ts'
import { type FileFlags, type Flags, readFile, subcommand, withFileFlags, wordOption } from './flags.ts'

interface CheckFlags extends Flags, FileFlags {
  readonly compatibility?: string
  readonly lenient?: boolean
  readonly against?: VersionName
  readonly subject?: string
}

const HELP = `
  moldau schema check SUBJECT FILE   as a registration would; nothing is written
  moldau schema check OLD... FILE    against older files, without a broker

Exit codes: 0 compatible, 1 incompatible, 2 could not be checked.`

export function defineCheck(parent: Command): void {
  withFileFlags(subcommand(parent, 'check', 'Check whether a file is compatible with a subject, or with older files.'))
    .usage('[options] <SUBJECT|OLD...> <FILE>')
    .argument('<SUBJECT>', 'a subject, or an older file')
    .argument('[FILE...]', 'the last one is the new schema')
    .addOption(
      wordOption(
        '--compatibility <LEVEL>',
        "the compatibility level (default: the subject's level, or BACKWARD for files)",
        COMPATIBILITY_LEVELS
      )
    )
    .option('--lenient', 'for JSON Schema: allow new optional properties, as the policy LENIENT does')
    .option('--against <VERSION>', 'compare with this version of the subject alone', parsed('--against', parseVersion))
    .option('--subject <SUBJECT>', 'the subject, if a file has the same name')
    .addHelpText('after', HELP)
    .action(check)
}

async function check(first: string, others: readonly string[], flags: CheckFlags): Promise<void> {
  const verdicts = await verdictsOf([first, ...others], flags).catch(error => {
    // The exit code 1 must always mean that the schema is incompatible.
    const why = isFailure(error) ? error.message : (error as Error).stack
    throw new MoldauError('ERR_USAGE', `could not check: ${why}`, { cause: error })
  })
  const isCompatible = verdicts.every(each => each.isCompatible)
  if (flags.output === 'json') printJson({ ...verdicts.at(-1), isCompatible, imports: verdicts.slice(0, -1) })
  else {
    const shown = verdicts.filter(each => each === verdicts.at(-1) || each.registeredAs === null)
    for (const line of shown.flatMap(linesOf)) printLine(printable(line))
  }
  if (!isCompatible) process.exitCode = 1
}

/** The subjects of imports are named like files, as in `check common.proto protos/common.proto`. Any other such name is
 *  a file: if it were taken for a new subject, a mistyped path would pass every check. */
export function meansFile(name: string, newFile: string): boolean {
  if (/\.avsc$/i.test(name)) return true
  if (isFile(name)) return resolve(name) !== resolve(newFile)
  return /\.(proto|json)$/i.test(name) && !`/${newFile.replaceAll('\\', '/')}`.endsWith(`/${name}`)
}

async function verdictsOf(names: readonly string[], flags: CheckFlags): Promise<readonly Verdict[]> {
  const before = names.slice(0, -1)
  const path = names.at(-1) as string
  const options = { level: flags.compatibility, isLenient: flags.lenient, version: flags.against }
  const subject = flags.subject ?? before[0]
  if (!subject || (flags.subject !== undefined && before.length > 0)) {
    throw new MoldauError(
      'ERR_USAGE',
      "write 'moldau schema check SUBJECT FILE' or 'moldau schema check OLD_FILE FILE'"
    )
  }
  if (before.length < 2 && !before.some(each => meansFile(each, path))) {
    const file = await readFile(path, subject, flags)
    return await withRegistry(flags, client => checkAgainstSubject(client, file, options))
  }
  if (flags.against !== undefined) throw new MoldauError('ERR_USAGE', '--against needs a subject')
  const older: SchemaFile[] = []
  for (const each of before) older.push(await readFile(each, each, flags))
  return [await checkAgainstFiles(await readFile(path, path, flags), older, options)]
}

function linesOf(verdict: Verdict): readonly string[] {
  const { file, subject, level, isCompatible, comparedWith, registeredAs, findings, messages } = verdict
  if (comparedWith.length === 0) {
    const state =
      registeredAs === null
        ? 'has no version yet; this would be its first'
        : `has it already, as version ${registeredAs}`
    return [`${file} is compatible: ${subject} ${state}`]
  }
  const all = comparedWith.length > 3 ? `${comparedWith.length} versions` : comparedWith.join(', ')
  const older = `${findings[0]?.against ?? all}${subject === null ? '' : ` of ${subject}`}`
  return [
    `${file} is ${isCompatible ? '' : 'not '}compatible with ${older} (${level})`,
    ...findings.flatMap(({ path, change, cure, breaks, against }) => {
      const [reader, writer] = breaks === 'new readers' ? ['the new schema', against] : [against, 'the new schema']
      return [
        `  ${path || 'the schema'} ${change}`,
        `    breaks: consumers with ${reader} cannot read records written with ${writer}`,
        `    fix:    ${cure}`
      ]
    }),
    ...messages.map(each => `  ${each}`)
  ]
}
