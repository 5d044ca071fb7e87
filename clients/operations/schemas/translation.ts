// Brings the schemas that records use into another registry, and gives the records the ids of that registry. Payloads
// and Protobuf's message indexes stay as they are, because the schema is the same.
import assert from 'node:assert/strict'
import { contextOf, qualify, split, topicAndSuffix } from '../../../broker/features/schemas/registry/subjects.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { type Framed, ID_HEADERS, type Side, withId } from '../../../protocol/schema-formats/base/wire.ts'
import { type Reference, RegistryError, type SchemaBody, type SubjectVersion, type Version } from './client.ts'
import { type Content, frameOf } from './decoder.ts'
import { registerNew } from './registration.ts'
import { explained, type Registries, type Stored, type Use, type UsedSchemas } from './used-schemas.ts'

/** A schema that a subject of the target must have. */
export interface Needed {
  readonly subject: string
  readonly sourceId: number | string
  readonly sourceVersion: number
  readonly body: SchemaBody
  readonly imports: { readonly name: string; readonly schema: Needed }[]
  status: 'missing' | 'incompatible' | 'present' | 'registered'
  /** Why the schema is incompatible. */
  problem: string | null
  inTarget: Version | null
}

export class Translation {
  readonly #registries: Registries
  readonly #used: UsedSchemas
  readonly #needed = new Map<string, Needed>()
  readonly #ofUse = new Map<Use, Needed>()

  private constructor(registries: Registries, used: UsedSchemas) {
    this.#registries = registries
    this.#used = used
  }

  /** Only reads from the registries. */
  static async plan(registries: Registries, used: UsedSchemas, topic: string, into: string): Promise<Translation> {
    const translation = new Translation(registries, used)
    for (const use of used.conclude()) {
      const { stored, side, schemaId, evidence } = use
      if (stored === null || evidence !== 'certain') continue
      const context = contextOf(stored.versions[0]?.subject ?? '')
      for (const place of targetSubjects(stored, side, topic, into)) {
        translation.#ofUse.set(use, await translation.#need(place, schemaId, stored.body, context))
      }
    }
    for (const each of translation.schemas) {
      await translation.#check(each).catch(error => {
        throw explained(error, `cannot look up ${each.subject} in the target registry`)
      })
    }
    return translation
  }

  /** In the order of registration: each after its references and, because compatibility has a direction, after the
   *  older versions of its subject. */
  get schemas(): readonly Needed[] {
    const waiting = [...this.#needed.values()].sort((a, b) => a.sourceVersion - b.sourceVersion)
    const ordered = new Set<Needed>()
    while (waiting.length > 0) {
      const ready = waiting.filter(each => each.imports.every(({ schema }) => ordered.has(schema)))
      const next = ready.find(each => waiting.find(({ subject }) => subject === each.subject) === each) ?? ready[0]
      if (next === undefined) throw new MoldauError('ERR_MALFORMED', 'the source schemas have circular references')
      ordered.add(next)
      waiting.splice(waiting.indexOf(next), 1)
    }
    return [...ordered]
  }

  refuseIncompatible(): void {
    const found = this.schemas.find(each => each.status === 'incompatible')
    if (found === undefined) return
    const message = `the source schema ${found.sourceId} is incompatible with ${found.subject} in the target registry`
    throw new MoldauError('ERR_REQUEST_FAILED', `${message}: ${found.problem}`)
  }

  async register(onNew: (version: Version) => void): Promise<void> {
    this.refuseIncompatible()
    for (const each of this.schemas.filter(({ status }) => status === 'missing')) {
      const body = targetBody(each)
      assert(body !== null, 'references are registered first')
      each.inTarget = await registerNew(this.#registries.target, each.subject, body, false).catch(error => {
        throw explained(error, `cannot register the source schema ${each.sourceId} as ${each.subject} in the target`)
      })
      each.status = 'registered'
      onNew(each.inTarget)
    }
  }

  translate(record: Content): Content {
    let copy = record
    for (const side of this.#used.sides) {
      const frame = frameOf(record, side)
      const use = frame && this.#used.useIn(record, side, frame)
      if (frame === null || use === null) continue
      const version = this.#ofUse.get(use)?.inTarget
      assert(version, 'schemas are registered before records are translated')
      copy = withSchema(copy, side, frame, version)
    }
    return copy
  }

  async #need(place: SubjectVersion, sourceId: number | string, body: SchemaBody, context: string): Promise<Needed> {
    const { subject, version: sourceVersion } = place
    const key = `${context} ${sourceId} ${subject}`
    const known = this.#needed.get(key)
    if (known !== undefined) return known
    const needed: Needed = {
      subject,
      sourceId,
      sourceVersion,
      body,
      imports: [],
      status: 'missing',
      problem: null,
      inTarget: null
    }
    this.#needed.set(key, needed)
    for (const reference of body.references) {
      const qualified = qualify(reference.subject, context)
      // A body with an id would ask the target for that id.
      const { id, version, ...found } = await this.#registries.source.version(qualified, reference.version, {
        deleted: true
      })
      const schema = await this.#need({ subject: split(qualified).name, version }, id, found, contextOf(qualified))
      needed.imports.push({ name: reference.name, schema })
    }
    return needed
  }

  async #check(needed: Needed): Promise<void> {
    const { target } = this.#registries
    const body = targetBody(needed)
    if (body === null) return
    needed.inTarget = await target.find(needed.subject, body)
    if (needed.inTarget !== null) {
      needed.status = 'present'
      return
    }
    // The target will compare a later version with one that it does not have yet.
    if (this.schemas.find(each => each.subject === needed.subject && each.inTarget === null) !== needed) return
    const reasons = await target.refusalOf(needed.subject, body).catch(error => {
      // Registries differ in their response for a new subject. The registration decides.
      if (error instanceof RegistryError) return null
      throw error
    })
    if (reasons === null) return
    needed.status = 'incompatible'
    needed.problem = reasons[0] ?? 'the registry gives no reason'
  }
}

/** The subjects that the source's naming strategy gives for the topic `into`, each with its version in the source. A
 *  Protobuf schema has several if its subjects are named after its messages. */
export function targetSubjects(
  { versions, recordNames }: Pick<Stored, 'versions' | 'recordNames'>,
  side: Side,
  topic: string,
  into: string
): readonly SubjectVersion[] {
  const ofRecord = (name: string, owner?: string): string | null => {
    const parts = topicAndSuffix(name)
    if (parts === null || !recordNames.includes(parts.suffix)) return null
    return owner === undefined || owner === parts.topic ? `${into}-${parts.suffix}` : null
  }
  const strategies: readonly ((name: string) => string | null)[] = [
    name => (name === `${topic}-${side}` ? `${into}-${side}` : null),
    name => ofRecord(name, topic),
    name => (recordNames.includes(name) ? name : null),
    name => ofRecord(name)
  ]
  for (const rename of strategies) {
    const found = versions.flatMap(each => {
      const subject = rename(split(each.subject).name)
      return subject === null ? [] : [{ subject, version: each.version }]
    })
    if (found.length > 0) return found
  }
  return [{ subject: `${into}-${side}`, version: versions[0]?.version ?? 0 }]
}

/** Null while the target lacks one of the references. */
function targetBody({ body, imports }: Needed): SchemaBody | null {
  const references: Reference[] = []
  for (const { name, schema } of imports) {
    if (schema.inTarget === null) return null
    references.push({ name, subject: schema.subject, version: schema.inTarget.version })
  }
  return { ...body, references }
}

/** A guid becomes an id if the target has no guids. */
function withSchema(record: Content, side: Side, frame: Framed, { id, guid }: Version): Content {
  const schemaId = typeof frame.schemaId === 'string' ? (guid ?? id) : id
  if (schemaId === frame.schemaId) return record
  const rest = frame.indexes ?? frame.payload
  const bytes =
    typeof schemaId === 'number'
      ? withId(schemaId, rest)
      : Buffer.concat([Buffer.of(1), Buffer.from(schemaId.replaceAll('-', ''), 'hex'), rest])
  const { key, value, headers } = record
  if (frame.indexes === undefined) return { key, value, headers, [side]: bytes }
  const at = headers.findLastIndex(each => each.key === ID_HEADERS[side])
  return { key, value, headers: headers.with(at, { key: ID_HEADERS[side], value: bytes }) }
}
