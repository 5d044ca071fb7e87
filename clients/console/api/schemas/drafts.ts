// Checks and registers a schema that a user has typed, as `moldau schema check` and `moldau schema register` do for a file.
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import { checkAgainstSubject } from '../../../operations/schemas/check.ts'
import { type RegistryClient, type SchemaBody, unlessMissing } from '../../../operations/schemas/client.ts'
import { diffOf } from '../../../operations/schemas/diff.ts'
import { type SchemaFile, schemaOfText } from '../../../operations/schemas/files.ts'
import { bodyOfFile, parseFile, registerNew } from '../../../operations/schemas/registration.ts'
import type { Registered, SchemaDraft, SchemaVerdict } from '../../contract/schemas.ts'

export async function checkDraft(client: RegistryClient, subject: string, draft: SchemaDraft): Promise<SchemaVerdict> {
  const latest = await unlessMissing(client.version(subject, 'latest'))
  const { file, body } = await parsed(client, subject, draft).catch(asBadInput)
  const [verdict] = await checkAgainstSubject(client, file, {}).catch(asBadInput)
  const { level, isCompatible, registeredAs, comparedWith, findings, messages } = verdict!
  return {
    level,
    isCompatible,
    registeredAs,
    comparedWith: [...comparedWith],
    findings: [...findings],
    messages: [...messages],
    // A new version inherits metadata and rules.
    lines: latest === null || registeredAs !== null ? [] : [...diffOf(latest, { ...latest, ...body })]
  }
}

export async function registerDraft(client: RegistryClient, subject: string, draft: SchemaDraft): Promise<Registered> {
  // The registry refuses a caller without permissions here, before the schema costs any time.
  await unlessMissing(client.versions(subject))
  const { body } = await parsed(client, subject, draft).catch(asBadInput)
  const known = await client.find(subject, body)
  const { version, id } = known ?? (await registerNew(client, subject, body, false))
  return { version, id, isNew: known === null }
}

async function parsed(client: RegistryClient, subject: string, { schema, type, references = [] }: SchemaDraft) {
  // Without a path, no import is looked for on the broker's disk.
  const found = await schemaOfText(schema, { title: 'the schema', path: null, subject }, { type })
  const given = references.map(each => ({
    ...each,
    version: each.version ?? ('latest' as const),
    file: null,
    advice: ''
  }))
  const file: SchemaFile = given.length === 0 ? found : { ...found, imports: given }
  await parseFile(client, file, false)
  return { file, body: (await bodyOfFile(client, file, new Map())) as SchemaBody }
}

function asBadInput(error: unknown): never {
  throw isFailure(error, 'ERR_MALFORMED') ? new MoldauError('ERR_USAGE', error.message, { cause: error }) : error
}
