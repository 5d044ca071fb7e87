// Fetches what a schema refers to, and parses the schema with it.

import { createHash } from 'node:crypto'
import { contextOf, qualify } from '../../../broker/features/schemas/registry/subjects.ts'
import type { Imported, Schema } from '../../../protocol/schema-formats/base/format.ts'
import { SchemaError } from '../../../protocol/schema-formats/base/format.ts'
import { loadFormat } from '../../../protocol/schema-formats/formats.ts'
import type { Reference, RegistryClient, SchemaBody } from './client.ts'

export const IMPORTS_MAX = 1000

export interface Parsed {
  readonly schema: Schema
  /** The length of all texts, as a measure of the memory that the schema needs. */
  readonly size: number
  /** Equal in all registries for one schema. Unlike a guid, it covers the contents of the references. Exports store it. */
  fingerprint(): string
}

/** `subject` is one that has the schema; it gives the context of the references. Throws a SchemaError. */
export async function parseStored(client: RegistryClient, body: SchemaBody, subject: string): Promise<Parsed> {
  const imports = await fetchImports(client, body.references, subject)
  const schema = (await loadFormat(body.schemaType)).parse({ text: body.schema, imports }, false)
  let known: string | undefined
  return {
    schema,
    size: imports.reduce((sum, each) => sum + each.text.length, body.schema.length),
    fingerprint: () => (known ??= fingerprintOf(schema, imports))
  }
}

function fingerprintOf(schema: Schema, imports: readonly Imported[]): string {
  // Avro's meaning includes the referenced types, and Protobuf's well-known files need not be references.
  const own = schema.type === 'AVRO' ? [] : imports.filter(each => !each.name.startsWith('google/protobuf/'))
  const parts = [schema.type, schema.meaning(), ...own.map(each => each.text).sort()]
  return createHash('sha256').update(JSON.stringify(parts)).digest('hex').slice(0, 16)
}

/** The direct and indirect references, each after those that it refers to. */
export async function fetchImports(
  client: RegistryClient,
  references: readonly Reference[],
  subject: string
): Promise<readonly Imported[]> {
  const imports: Imported[] = []
  const names = new Set<string>()
  const add = async (all: readonly Reference[], referrer: string): Promise<void> => {
    for (const { name, subject, version } of all) {
      if (names.has(name)) continue
      if (names.add(name).size > IMPORTS_MAX) throw new SchemaError(`it has more than ${IMPORTS_MAX} references`)
      const qualified = qualify(subject, contextOf(referrer))
      const found = await client.version(qualified, version, { deleted: true })
      await add(found.references, qualified)
      imports.push({ name, text: found.schema })
    }
  }
  await add(references, subject)
  return imports
}
