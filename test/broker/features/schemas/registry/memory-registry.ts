// The routes of the registry on a topic in memory. Every change goes through the bytes of its record.

import { Comparisons } from '../../../../../broker/features/schemas/registry/comparisons.ts'
import { RegistryError } from '../../../../../broker/features/schemas/registry/errors.ts'
import { Parser } from '../../../../../broker/features/schemas/registry/parser.ts'
import { Permissions } from '../../../../../broker/features/schemas/registry/permissions.ts'
import { Reading, type Skipped } from '../../../../../broker/features/schemas/registry/reading.ts'
import { recordOf } from '../../../../../broker/features/schemas/registry/records.ts'
import { Request } from '../../../../../broker/features/schemas/registry/request.ts'
import { routeOf } from '../../../../../broker/features/schemas/registry/routes/routes.ts'
import type { LogRecord } from '../../../../../protocol/records/records.ts'
import { SCHEMA_TYPES } from '../../../../../protocol/schema-formats/base/format.ts'
import { loadFormat } from '../../../../../protocol/schema-formats/formats.ts'

const formats = await Promise.all(SCHEMA_TYPES.map(async type => [type, await loadFormat(type)] as const))

/** An Avro record with these fields, each with a default unless its name ends with `!`. */
export function record(...names: string[]): string {
  const fields = names.map(name =>
    name.endsWith('!') ? { name: name.slice(0, -1), type: 'int' } : { name, type: 'int', default: 0 }
  )
  return JSON.stringify({ type: 'record', name: 'Order', fields })
}

// biome-ignore lint/suspicious/noExplicitAny: the tests compare parts of any JSON response
export type Json = any

export class MemoryRegistry {
  records: LogRecord[] = []
  skipped: Skipped[] = []
  permissions = Permissions.all()
  #reading = new Reading(null)
  #offset = 0
  readonly #parser = new Parser()
  readonly #comparisons = new Comparisons(this.#parser, Number.POSITIVE_INFINITY)

  constructor() {
    for (const [type, format] of formats) this.#parser.formats.set(type, format)
  }

  /** `line` is a method and a URL. Returns the body, which for an error has `error_code`. */
  ask(line: string, body?: unknown): Json {
    const [method = '', url = ''] = line.split(' ')
    try {
      const request = new Request({ method, url, body: typeof body === 'string' ? body : (JSON.stringify(body) ?? '') })
      const known = { state: this.#reading.state, parser: this.#parser, comparisons: this.#comparisons, request }
      const given = { defaultLevel: 'BACKWARD', clusterId: 'cluster', nowMs: 7, checkTime: () => {} } as const
      const decide = () => routeOf(request).decide({ ...known, ...given }, this.permissions)
      // As after a lost race, an attempt is reverted, and must leave no trace.
      known.state.tentatively(() => {
        for (const each of decide().changes) known.state.apply(each)
      })
      const decision = decide()
      for (const entry of this.#reading.entriesFor(decision.changes)) {
        this.#append(recordOf(entry, 'writer', 7) as LogRecord)
      }
      return decision.body === '' ? null : JSON.parse(decision.body)
    } catch (error) {
      if (error instanceof RegistryError) return JSON.parse(error.response.body)
      throw error
    }
  }

  /** The error code, or 200. */
  code(line: string, body?: unknown): number {
    return this.ask(line, body)?.error_code ?? 200
  }

  register(subject: string, schema: string, more: object = {}): Json {
    return this.ask(`POST /subjects/${encodeURIComponent(subject)}/versions`, { schema, ...more })
  }

  /** A record of another registry. */
  add(key: object | string, value: object | null, headers: LogRecord['headers'] = []): void {
    const bytes = (fields: object | string) => Buffer.from(typeof fields === 'string' ? fields : JSON.stringify(fields))
    this.#append({ offset: 0, timestamp: 1, key: bytes(key), value: value && bytes(value), headers })
  }

  /** Keeps the last record of each key, drops the tombstones, and reads the topic again. */
  compactAndRestart(): void {
    const last = new Map(this.records.map(each => [String(each.key), each]))
    this.records = this.records.filter(each => last.get(String(each.key)) === each && each.value !== null)
    this.#reading = new Reading(null)
    for (const each of this.records) this.#reading.apply(each, this.#parser)
  }

  #append(draft: LogRecord): void {
    const stored = { ...draft, offset: this.#offset++ }
    this.records.push(stored)
    this.skipped.push(...this.#reading.apply(stored, this.#parser))
  }
}
