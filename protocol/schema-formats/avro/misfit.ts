// Why a value or a payload does not fit its schema. The path is collected on the way out, so values that fit pay
// nothing for it.
import { SchemaError } from '../base/format.ts'
import { rootPath, shortened, type Type } from './model.ts'

const PATH_PARTS_MAX = 16

export class Misfit {
  /** A union tries several branches and drops most misfits, so the words are made when they are needed. */
  readonly #problem: () => string
  /** From the inside out: names of fields, indexes of arrays, and keys of maps. */
  readonly #parts: (string | number | { readonly key: string })[] = []
  /** How far the value did fit. Of the misfits of a union's branches, the nearest is reported. */
  nearness: number

  constructor(problem: () => string, nearness = 0) {
    this.#problem = problem
    this.nearness = nearness
  }

  inside(part: string | number | { readonly key: string }): this {
    this.#parts.push(part)
    this.nearness += 2
    return this
  }

  toError(root: Type): SchemaError {
    const parts = this.#parts.toReversed().map(part => {
      if (typeof part === 'string') return `.${shortened(part)}`
      return typeof part === 'number' ? `[${part}]` : `["${shortened(part.key)}"]`
    })
    if (parts.length > PATH_PARTS_MAX) parts.splice(PATH_PARTS_MAX / 2, parts.length - PATH_PARTS_MAX, '.(...)')
    return new SchemaError(`${rootPath(root)}${parts.join('')}: ${this.#problem()}`)
  }
}
