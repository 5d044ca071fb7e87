// Finds what a `$ref` names, in a schema and in its references. Nothing is ever fetched.
import { type Imported, SchemaError } from '../base/format.ts'
import { isArray, isObject, type Json, type JsonObject, parseJson } from '../base/json-tree.ts'
import { type Draft, draftAt, draftOf } from './drafts.ts'
import { keysOf, quoted } from './paths.ts'
import type { Steps } from './steps.ts'

/** A document, or a part of one that has an `$id`. */
export interface Resource {
  readonly url: string
  readonly root: Json
  readonly draft: Draft
  readonly anchors: Map<string, JsonObject>
}

export interface Located {
  readonly schema: Json
  readonly resource: Resource
}

const DEFAULT_DRAFT = 7
/** The base of a schema without `$id`. */
const DEFAULT_URL = 'schema://registry/'
export const WITH_SCHEMAS = new Set([
  'items',
  'prefixItems',
  'additionalItems',
  'unevaluatedItems',
  'contains',
  'additionalProperties',
  'unevaluatedProperties',
  'propertyNames',
  'allOf',
  'anyOf',
  'oneOf',
  'not',
  'if',
  'then',
  'else'
])
export const WITH_NAMED_SCHEMAS = new Set([
  'properties',
  'patternProperties',
  'dependencies',
  'dependentSchemas',
  'definitions',
  '$defs'
])

export class Documents {
  readonly root: Located
  readonly #steps: Steps
  readonly #byUrl = new Map<string, Resource>()
  readonly #byName = new Map<string, Resource>()
  readonly #byRoot = new Map<Json, Resource>()
  readonly #rootRefs: [ref: string, from: Resource][] = []

  constructor(schema: Json, imports: readonly Imported[], steps: Steps) {
    this.#steps = steps
    const resource = this.#addDocument(schema, DEFAULT_URL, DEFAULT_DRAFT, this.#rootRefs)
    this.root = { schema, resource }
    for (const { name, text } of imports) {
      const [address] = split(name)
      const url = this.#resolve(address, resource.url)
      this.#byName.set(address, this.#addDocument(parseImport(name, text), url, resource.draft, []))
    }
  }

  /** The documents that the schema's own `$ref`s name, and that are neither here nor built in. */
  missing(): string[] {
    const addresses = this.#rootRefs.flatMap(([ref, from]) => {
      const [address] = split(ref)
      return this.#resourceAt(address, from) || draftAt(address) ? [] : [address]
    })
    return [...new Set(addresses)]
  }

  /** A schema that is written inside `outer`. */
  inside(schema: Json, outer: Resource): Located {
    return { schema, resource: (isObject(schema) && this.#byRoot.get(schema)) || outer }
  }

  find(ref: string, from: Resource): Located | undefined {
    const [address, fragment] = split(ref)
    const resource = this.#resourceAt(address, from)
    if (resource === undefined) return undefined
    if (fragment !== '' && !fragment.startsWith('/')) {
      const schema = resource.anchors.get(fragment)
      return schema && { schema, resource }
    }
    let found: Located = { schema: resource.root, resource }
    for (const key of keysOf(fragment)) {
      const { schema } = found
      const next = isObject(schema) ? schema.get(key) : isArray(schema) ? schema[Number(key)] : undefined
      if (next === undefined) return fragment === '/' ? found : undefined
      found = this.inside(next, found.resource)
    }
    return isObject(found.schema) || typeof found.schema === 'boolean' ? found : undefined
  }

  /** For `$dynamicRef` and `$recursiveRef`. Of the schemas that may replace the target, only the root is considered. */
  findDynamic(ref: string, from: Resource): Located | undefined {
    const found = this.find(ref, from)
    const [, anchor] = split(ref)
    const isDynamic = (each: Located | undefined): boolean =>
      isObject(each?.schema) &&
      (anchor === '' ? each.schema.get('$recursiveAnchor') === true : each.schema.get('$dynamicAnchor') === anchor)
    const outermost = this.find(`#${anchor}`, this.root.resource)
    return isDynamic(found) && isDynamic(outermost) ? outermost : found
  }

  #resourceAt(address: string, from: Resource): Resource | undefined {
    if (address === '') return from
    return this.#byName.get(address) ?? this.#byUrl.get(this.#resolve(address, from.url))
  }

  #addDocument(root: Json, url: string, draft: Draft, refs: [string, Resource][]): Resource {
    const resource = this.#addResource(root, url, draft)
    if (!this.#byUrl.has(url)) this.#byUrl.set(url, resource)
    this.#scan(root, resource, refs)
    return resource
  }

  #addResource(root: Json, base: string, outerDraft: Draft): Resource {
    const draft = draftOf(root) ?? outerDraft
    const url = this.#resolve(split(idOf(root, draft))[0], base)
    const resource = { url, root, draft, anchors: new Map() }
    if (!this.#byUrl.has(url)) this.#byUrl.set(url, resource)
    this.#byRoot.set(root, resource)
    return resource
  }

  #scan(schema: Json, outer: Resource, refs: [string, Resource][]): void {
    if (isArray(schema)) for (const each of schema) this.#scan(each, outer, refs)
    if (!isObject(schema) || schema.size === 0) return
    const ref = schema.get('$ref')
    const [address, anchor] = split(ref !== undefined && outer.draft <= 7 ? '' : idOf(schema, outer.draft))
    const resource = address === '' || schema === outer.root ? outer : this.#addResource(schema, outer.url, outer.draft)
    for (const name of [anchor, schema.get('$anchor'), schema.get('$dynamicAnchor')])
      if (typeof name === 'string' && name !== '') resource.anchors.set(name, schema)
    if (typeof ref === 'string') refs.push([ref, resource])
    for (const [keyword, value] of schema) {
      if (WITH_SCHEMAS.has(keyword)) this.#scan(value, resource, refs)
      else if (WITH_NAMED_SCHEMAS.has(keyword) && isObject(value)) this.#scan([...value.values()], resource, refs)
    }
  }

  #resolve(address: string, base: string): string {
    if (address === '') return base
    this.#steps.take(10 + (address.length + base.length) / 10)
    return URL.canParse(address, base) ? new URL(address, base).href : address
  }
}

export function missingMessage(address: string): string {
  const advice = `register that schema, and add a reference with the name ${quoted(address)}`
  return /^[a-z][a-z\d+.-]*:\/\//i.test(address)
    ? `$ref ${quoted(address)} is a URL, and the registry never fetches one: ${advice}`
    : `$ref ${quoted(address)} is not among the references: ${advice}`
}

function idOf(schema: Json, draft: Draft): string {
  const id = isObject(schema) ? schema.get(draft === 4 ? 'id' : '$id') : undefined
  return typeof id === 'string' ? id : ''
}

function split(ref: string): [address: string, fragment: string] {
  const at = ref.indexOf('#')
  if (at < 0) return [ref, '']
  try {
    return [ref.slice(0, at), decodeURIComponent(ref.slice(at + 1))]
  } catch {
    return [ref.slice(0, at), ref.slice(at + 1)]
  }
}

function parseImport(name: string, text: string): Json {
  try {
    return parseJson(text)
  } catch (error) {
    throw error instanceof SchemaError ? new SchemaError(`the reference ${quoted(name)}: ${error.message}`) : error
  }
}
