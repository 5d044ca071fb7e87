// The parts of a request: its path, its query and its body.

import type { RegistryRequest } from './calls.ts'
import { type Fields, INT32_MAX, isFields } from './content.ts'
import { RegistryError } from './errors.ts'
import { ALL_CONTEXTS, DEFAULT_CONTEXT, qualify, split } from './subjects.ts'

export const SUBJECT_CHARACTERS_MAX = 1000
export const LATEST = -1

export class Request {
  readonly method: string
  /** The decoded segments of the path, after any `/contexts/NAME`. */
  readonly segments: readonly string[]
  /** The context that the path selects, or null. */
  readonly pathContext: string | null
  readonly #query: URLSearchParams
  readonly #body: string

  /** Throws a RegistryError. */
  constructor({ method, url, body }: RegistryRequest) {
    const end = url.includes('?') ? url.indexOf('?') : url.length
    const segments = url.slice(0, end).split('/').filter(Boolean).map(decoded)
    const hasContext = segments[0] === 'contexts' && segments.length > 2
    this.method = method === 'HEAD' ? 'GET' : method
    this.segments = hasContext ? segments.slice(2) : segments
    this.pathContext = hasContext ? contextIn(segments[1] as string) : null
    this.#query = new URLSearchParams(url.slice(end))
    this.#body = body
  }

  get context(): string {
    return this.pathContext ?? DEFAULT_CONTEXT
  }

  qualify(subject: string): string {
    return qualify(subject, this.context)
  }

  /** Null if the parameter is absent or empty. */
  text(name: string): string | null {
    return this.#query.get(name) || null
  }

  texts(name: string): readonly string[] {
    return this.#query.getAll(name)
  }

  flag(name: string): boolean {
    return this.#query.get(name)?.toLowerCase() === 'true'
  }

  /** The part of a list that `offset` and `limit` select. */
  page<T>(items: readonly T[], longest: number = Number.POSITIVE_INFINITY): readonly T[] {
    const offset = Math.max(0, this.#whole('offset'))
    const limit = this.#whole('limit')
    return items.slice(offset, offset + (limit > 0 ? Math.min(limit, longest) : longest))
  }

  #whole(name: string): number {
    const text = this.text(name) ?? '0'
    if (!/^-?\d{1,10}$/.test(text)) throw new RegistryError(400, `${name} must be a whole number`)
    return Number(text)
  }

  get fields(): Fields {
    const text = this.#body.replace(/^\uFEFF/, '')
    let value: unknown
    try {
      value = text.trim() === '' ? null : JSON.parse(text)
    } catch (error) {
      throw new RegistryError(400, `the body is not JSON: ${(error as Error).message}`)
    }
    if (value === null) throw new RegistryError(422, 'this request needs a body')
    if (!isFields(value)) throw new RegistryError(400, 'the body must be a JSON object')
    return value
  }
}

function decoded(segment: string): string {
  try {
    return decodeURIComponent(segment)
  } catch {
    throw new RegistryError(400, 'the path has a wrong percent-encoding')
  }
}

/** Takes `name`, `.name` and `:.name:`. */
export function contextIn(text: string): string {
  const name = text.replace(/^:|:$/g, '')
  if (name.includes(':')) throw new RegistryError(42208, `The name of a context may not contain a colon: '${text}'`)
  return name.startsWith('.') ? name : `.${name}`
}

/** A number, or LATEST. */
export function versionIn(text: string): number {
  if (text.trim().toLowerCase() === 'latest') return LATEST
  const number = /^[+-]?\d+$/.test(text.trim()) ? Number(text) : 0
  if (number === LATEST || (number >= 1 && number <= INT32_MAX)) return number
  throw new RegistryError(
    42202,
    `The specified version '${text}' is not a valid version id. Allowed values are between [1, 2^31-1] and the string "latest"`
  )
}

/** For a scope that is about to be stored. */
export function checkName(scope: string): void {
  const { context, name } = split(scope)
  const isReserved = context === ALL_CONTEXTS || name === '__GLOBAL' || name === '__EMPTY'
  if (isReserved || /\p{Cc}/u.test(scope)) {
    throw new RegistryError(42208, `The specified subject '${scope}' is not valid.`)
  }
  if (scope.length > SUBJECT_CHARACTERS_MAX) {
    throw new RegistryError(42208, `A subject may have at most ${SUBJECT_CHARACTERS_MAX} characters.`)
  }
}
