// Checks the defaults of fields as Java does: any branch of a union may fit, and any string fits an enum or a fixed.
import { SchemaError } from '../base/format.ts'
import { isArray, isObject, JSON_DEPTH_MAX, type Json, JsonNumber } from '../base/json-tree.ts'
import { describeType, describeValue, type Field, type RecordType, rootPath, shortened, type Type } from './model.ts'

export const DEFAULT_STEPS_MAX = 3_000_000

/** The numbers that JSON cannot write. */
export const NOT_FINITE: readonly string[] = ['NaN', 'Infinity', '-Infinity']

export function checkDefaults(records: readonly RecordType[]): void {
  const check = new DefaultCheck()
  for (const record of records)
    for (const field of record.fields.values()) {
      if (field.default === undefined || check.hasValidDefault(field, 0)) continue
      const cure = field.default === null ? ': to allow null, make the type a union with "null"' : ''
      throw new SchemaError(
        `${rootPath(record)}.${shortened(field.name)}: the default (${describeValue(field.default)}) does not fit the type ${describeType(field.type)}${cure}`
      )
    }
}

class DefaultCheck {
  #steps = 0
  readonly #verdicts = new Map<Field, boolean>()

  hasValidDefault(field: Field, depth: number): boolean {
    const { type, default: value } = field
    if (value === undefined) return false
    if (typeof value === 'string' && (type.kind === 'float' || type.kind === 'double'))
      return NOT_FINITE.includes(value)
    if (!this.#verdicts.has(field)) {
      // A default that needs itself has no end.
      this.#verdicts.set(field, false)
      this.#verdicts.set(field, this.#fits(type, value, depth))
    }
    return this.#verdicts.get(field) as boolean
  }

  #fits(type: Type, value: Json, depth: number): boolean {
    this.#step()
    if (depth > JSON_DEPTH_MAX) throw new SchemaError(`a default is nested more than ${JSON_DEPTH_MAX} levels deep`)
    switch (type.kind) {
      case 'null':
        return value === null
      case 'boolean':
        return typeof value === 'boolean'
      case 'int':
      case 'long':
        return value instanceof JsonNumber && isInteger(value.text, type.kind === 'int' ? 32 : 64)
      case 'float':
      case 'double':
        return value instanceof JsonNumber
      case 'array':
        return isArray(value) && value.every(each => this.#fits(type.element, each, depth + 1))
      case 'map':
        if (!isObject(value)) return false
        for (const each of value.values()) if (!this.#fits(type.element, each, depth + 1)) return false
        return true
      case 'union':
        return type.branches.some(branch => this.#fits(branch, value, depth))
      case 'record':
        return this.#fitsRecord(type, value, depth + 1)
      default:
        return typeof value === 'string'
    }
  }

  #fitsRecord(type: RecordType, value: Json, depth: number): boolean {
    if (!isObject(value)) return false
    for (const field of type.fields.values()) {
      this.#step()
      const given = value.get(field.name)
      if (!(given === undefined ? this.hasValidDefault(field, depth) : this.#fits(field.type, given, depth)))
        return false
    }
    return true
  }

  #step(): void {
    if (++this.#steps > DEFAULT_STEPS_MAX)
      throw new SchemaError(`checking the defaults takes more than ${DEFAULT_STEPS_MAX} steps`)
  }
}

function isInteger(text: string, bits: number): boolean {
  return /^-?\d{1,19}$/.test(text) && BigInt.asIntN(bits, BigInt(text)) === BigInt(text)
}
