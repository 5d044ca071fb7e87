// Whether a schema file could be registered, and if not: the field, the change, who would break, and the cure. Nothing
// is written, so imports that have changed in their files are compared here and not by the registry.

import { MoldauError } from '../../../protocol/failure.ts'
import { type Incompatibility, type Schema, SchemaError } from '../../../protocol/schema-formats/base/format.ts'
import { type RegistryClient, unlessMissing, type Version, type VersionName } from './client.ts'
import { inFile, inImportOrder, type SchemaFile } from './files.ts'
import { versionNamed } from './names.ts'
import { parseStored } from './references.ts'
import { bodyOfFile, parseFile } from './registration.ts'

export interface Finding extends Incompatibility {
  /** The older schema: `version 2`, or a file. */
  readonly against: string
  /** Which consumers cannot read the other side's records: those with the new schema, or those with the old one. */
  readonly breaks: 'new readers' | 'old readers'
}

export interface Verdict {
  readonly file: string
  /** Null if only files were compared. */
  readonly subject: string | null
  readonly level: string
  readonly isCompatible: boolean
  /** The older schemas, newest first. Empty for a new subject. */
  readonly comparedWith: readonly string[]
  /** The version that has this very schema already. */
  readonly registeredAs: number | null
  readonly findings: readonly Finding[]
  /** The registry's own reasons, if it refuses a schema in which nothing was found here. */
  readonly messages: readonly string[]
}

export interface CheckOptions {
  /** By default, that of the subject; for files, BACKWARD. */
  readonly level?: string | undefined
  readonly isLenient?: boolean | undefined
  /** Compare with this version alone. */
  readonly version?: VersionName | undefined
}

interface Older {
  readonly name: string
  readonly parse: () => Promise<Schema>
}

/** `older` begins with the oldest file. */
export async function checkAgainstFiles(
  file: SchemaFile,
  older: readonly SchemaFile[],
  options: CheckOptions
): Promise<Verdict> {
  const { level = 'BACKWARD', isLenient = false } = options
  const all = comparedAt(level, older).map(each => ({ name: each.title, parse: () => parseFile(null, each, false) }))
  const findings = await findingsOf(file, await parseFile(null, file, true), all, level, isLenient)
  const comparedWith = all.map(each => each.name)
  const isCompatible = findings.length === 0
  return {
    file: file.title,
    subject: null,
    level,
    isCompatible,
    comparedWith,
    registeredAs: null,
    findings,
    messages: []
  }
}

/** One verdict for each imported file, and last the one for `root`. The options are for `root` alone. */
export async function checkAgainstSubject(
  client: RegistryClient,
  root: SchemaFile,
  options: CheckOptions
): Promise<readonly Verdict[]> {
  const registered = new Map<SchemaFile, Version>()
  const verdicts: Verdict[] = []
  for (const file of inImportOrder(root))
    verdicts.push(await verdictFor(client, file, registered, file === root ? options : {}))
  return verdicts
}

async function verdictFor(
  client: RegistryClient,
  file: SchemaFile,
  registered: Map<SchemaFile, Version>,
  options: CheckOptions
): Promise<Verdict> {
  const { subject } = file
  await parseFile(client, file, false)
  const config = await client.configInForce(subject)
  const level = options.level ?? config.compatibility ?? 'BACKWARD'
  const isAsRegistration = Object.values(options).every(each => each === undefined)
  const body = await bodyOfFile(client, file, registered)
  const known = body && (await client.find(subject, body))
  if (known !== null) registered.set(file, known)
  const common = { file: file.title, subject, level, registeredAs: known?.version ?? null }
  if (known !== null && isAsRegistration)
    return { ...common, isCompatible: true, comparedWith: [], findings: [], messages: [] }
  const older = await olderOf(client, subject, level, options.version)
  const isLenient = options.isLenient ?? config.compatibilityPolicy === 'LENIENT'
  const found = await findingsOf(
    file,
    await parseFile(client, file, config.validateNewSchemas !== false),
    older,
    level,
    isLenient
  )
  // The registry has the last word: it may have rules of its own, such as groups of versions.
  const isAsked = body !== null && isAsRegistration && older.length > 0
  const refusal = isAsked ? await client.refusalOf(subject, body) : found.length > 0 ? [] : null
  return {
    ...common,
    isCompatible: refusal === null,
    comparedWith: older.map(each => each.name),
    findings: refusal === null ? [] : found,
    messages: found.length > 0 ? [] : (refusal ?? [])
  }
}

async function olderOf(
  client: RegistryClient,
  subject: string,
  level: string,
  only: VersionName | undefined
): Promise<readonly Older[]> {
  const all =
    only === undefined
      ? ((await unlessMissing(client.versions(subject))) ?? [])
      : [(await versionNamed(client, subject, only)).version]
  return comparedAt(level, all).map(version => ({
    name: `version ${version}`,
    async parse() {
      try {
        return (await parseStored(client, await client.version(subject, version), subject)).schema
      } catch (error) {
        if (!(error instanceof SchemaError)) throw error
        throw new MoldauError('ERR_MALFORMED', `${subject} version ${version}: ${error.message}`, { cause: error })
      }
    }
  }))
}

/** Takes the oldest first, and returns the newest first. */
function comparedAt<T>(level: string, all: readonly T[]): readonly T[] {
  return level.endsWith('_TRANSITIVE') ? all.toReversed() : all.slice(-1)
}

/** Ends at the first older schema that does not fit, as a registry does. */
async function findingsOf(
  file: SchemaFile,
  newer: Schema,
  all: readonly Older[],
  level: string,
  isLenient: boolean
): Promise<readonly Finding[]> {
  for (const { name: against, parse } of all) {
    const older = await parse()
    const findings = (['reader', 'writer'] as const)
      .filter(newIs => level.startsWith('FULL') || level.startsWith(newIs === 'reader' ? 'BACKWARD' : 'FORWARD'))
      .flatMap(newIs => {
        const [reader, writer] = newIs === 'reader' ? [newer, older] : [older, newer]
        const found = inFile(file.title, () =>
          older.type === newer.type
            ? reader.incompatibilities(writer, { newIs, isLenient })
            : [changeOfType(older, newer)]
        )
        return found.map(
          (each): Finding => ({ ...each, against, breaks: newIs === 'reader' ? 'new readers' : 'old readers' })
        )
      })
    if (findings.length > 0) return findings
  }
  return []
}

function changeOfType(older: Schema, newer: Schema): Incompatibility {
  const change = `was changed from ${older.type} to ${newer.type}`
  return { kind: 'SCHEMA_TYPE_CHANGED', path: 'the type of schema', change, cure: 'use another subject' }
}
