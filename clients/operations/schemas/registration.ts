// Connects schema files with a registry: finds their references, parses them, and registers them.

import { parseNew } from '../../../broker/features/schemas/registry/new-schemas.ts'
import { contextOf, qualify } from '../../../broker/features/schemas/registry/subjects.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import type { Imported, Schema } from '../../../protocol/schema-formats/base/format.ts'
import { loadFormat } from '../../../protocol/schema-formats/formats.ts'
import {
  type Reference,
  type RegistryClient,
  RegistryError,
  type SchemaBody,
  unlessMissing,
  type Version
} from './client.ts'
import { type Import, inFile, inImportOrder, type SchemaFile } from './files.ts'
import { fetchImports } from './references.ts'

export interface Registration extends Version {
  readonly isNew: boolean
  readonly file: string
}

interface Options {
  readonly normalize?: boolean
  readonly onNew?: (registration: Registration) => void
}

/** Registers the imported files first. A file that its subject has already stays at that version. */
export async function registerAll(
  client: RegistryClient,
  root: SchemaFile,
  { normalize = false, onNew }: Options = {}
): Promise<readonly Registration[]> {
  // So that a mistake in the last file leaves none of the others behind.
  await parseFile(client, root, false)
  const done = new Map<SchemaFile, Registration>()
  for (const file of inImportOrder(root)) {
    const body = (await bodyOfFile(client, file, done)) as SchemaBody
    try {
      const known = await client.find(file.subject, body, { normalize })
      const version = known ?? (await registerNew(client, file.subject, body, normalize))
      const registration = { ...version, isNew: known === null, file: file.title }
      done.set(file, registration)
      if (registration.isNew) onNew?.(registration)
    } catch (error) {
      if (!(error instanceof RegistryError)) throw error
      throw new RegistryError(error.status, error.errorCode, `${file.title}: ${error.message}`)
    }
  }
  return [...done.values()]
}

export async function registerNew(
  client: RegistryClient,
  subject: string,
  body: SchemaBody,
  normalize: boolean
): Promise<Version> {
  const id = await client.register(subject, body, { normalize })
  // The look-up misses a schema to which the registry has added metadata.
  const found = (await client.find(subject, body, { normalize })) ?? (await client.version(subject, 'latest'))
  if (found.id === id) return found
  throw new MoldauError('ERR_REQUEST_FAILED', `${subject} was changed by somebody else at the same time; try again`)
}

/** Null if the file imports one that is not among the `registered`. */
export async function bodyOfFile(
  client: RegistryClient,
  file: SchemaFile,
  registered: ReadonlyMap<SchemaFile, Version>
): Promise<SchemaBody | null> {
  const references: Reference[] = []
  for (const each of file.imports) {
    const found = each.file === null ? await versionFor(client, file, each) : registered.get(each.file)
    if (found === undefined) return null
    references.push({ name: each.name, subject: each.subject, version: found.version })
  }
  return { schemaType: file.type, schema: file.text, references }
}

async function versionFor(
  client: RegistryClient | null,
  referrer: SchemaFile,
  { name, subject, version, advice }: Extract<Import, { file: null }>
): Promise<Version> {
  const qualified = qualify(subject, contextOf(referrer.subject))
  const found = client && (await unlessMissing(client.version(qualified, version)))
  if (found !== null) return found
  const named = `${version === 'latest' ? '' : `version ${version} of the `}subject ${qualified}`
  const where = client === null ? 'in no file' : `in no file, and there is no ${named}`
  throw new MoldauError('ERR_UNKNOWN_NAME', `${referrer.title} refers to ${name}, which is ${where}${advice}`)
}

/** Without a client, all imports must be files. */
export async function parseFile(client: RegistryClient | null, root: SchemaFile, isNew: boolean): Promise<Schema> {
  const imports = new Map<string, Imported>()
  const add = async (file: SchemaFile): Promise<void> => {
    for (const each of file.imports) {
      if (imports.has(each.name)) continue
      if (each.file !== null) await add(each.file)
      const stored = each.file === null ? await versionFor(client, file, each) : null
      const further = stored && client ? await fetchImports(client, stored.references, stored.subject) : []
      for (const one of further) if (!imports.has(one.name)) imports.set(one.name, one)
      imports.set(each.name, { name: each.name, text: stored?.schema ?? (each.file as SchemaFile).text })
    }
  }
  await add(root)
  const format = await loadFormat(root.type)
  const parse = (asNew: boolean): Schema => format.parse({ text: root.text, imports: [...imports.values()] }, asNew)
  return inFile(root.title, () => (isNew && client !== null ? parseNew(parse) : parse(isNew)))
}
