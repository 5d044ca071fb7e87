// Generates valid .proto files, and JSON for their messages, from a seed.
import { SCALARS } from '../../../../protocol/schema-formats/protobuf/model.ts'
import { type SeededRandom, seededRandom } from '../../../harness/random.ts'

interface Named {
  /** The names from the outermost message on. */
  readonly path: readonly string[]
  readonly isEnum: boolean
  readonly nested: Named[]
  /** Each gives the JSON of a field or of one member of a oneof, or nothing. */
  readonly members: ((depth: number) => string[])[]
}

export interface Generated {
  readonly text: string
  /** A value of the first message. */
  json(): string
}

const TYPES = Object.keys(SCALARS)
const KEYS = TYPES.filter(each => !['float', 'double', 'bytes'].includes(each))
const FLOATS = ['0', '1', '-2.5', '0.1', '1e10', '1.17549435e-38', '16777216', '0.00001', '123456.789', '1e21']
const STRINGS = ['', 'plain', 'é€😀', 'a"b\\c', 'line\nbreak\t', "it's", '// no comment']

export const generated = (seed: number): Generated => new Generator(seed).file(`p${seed}.v1`)

class Generator {
  readonly #random: SeededRandom
  readonly #isProto3: boolean
  readonly #types: Named[] = []
  #package = ''
  #count = 0

  constructor(seed: number) {
    this.#random = seededRandom(seed)
    this.#isProto3 = seed % 2 === 0
  }

  file(name: string): Generated {
    this.#package = name
    const types = [this.#declare([], false), ...this.#some(3, () => this.#declare([], this.#chance(3)))]
    const statements = [
      ...types.map(each => this.#definition(each)),
      ...this.#some(1, () => `option go_package = ${JSON.stringify(this.#pick(STRINGS))};`),
      ...this.#some(1, () => `service S { rpc Call (${this.#pick(['', 'stream '])}T0) returns (T0); }`)
    ]
    const text = `syntax = "proto${this.#isProto3 ? 3 : 2}";\npackage ${name};\n${statements.join('\n')}\n`
    return { text, json: () => this.#value(types[0] as Named, 0) }
  }

  #chance = (oneIn: number): boolean => this.#random.below(oneIn) === 0
  #pick = <T>(items: readonly T[]): T => items[this.#random.below(items.length)] as T
  #some = <T>(most: number, make: (index: number) => T): T[] =>
    Array.from({ length: this.#random.below(most + 1) }, (_, index) => make(index))

  #declare(outer: readonly string[], isEnum: boolean): Named {
    const type: Named = { path: [...outer, `T${this.#count++}`], isEnum, nested: [], members: [] }
    this.#types.push(type)
    if (!isEnum && outer.length < 2) type.nested.push(...this.#some(2, () => this.#declare(type.path, this.#chance(2))))
    return type
  }

  #definition(type: Named): string {
    const name = type.path.at(-1)
    if (type.isEnum)
      return `enum ${name} { ${name}_A = 0; ${name}_C = 7 [deprecated = true]; ${name}_B = -3; reserved 9 to 11; }`
    const first = this.#random.below(1000)
    let count = 0
    const number = (): number => 1 + ((first + 389 * count++) % 1000) + (this.#chance(9) ? 500_000_000 : 0)
    const statements = [
      ...type.nested.map(each => this.#definition(each)),
      ...this.#some(6, () => this.#field(type, number())),
      ...this.#some(2, index => this.#oneof(type, `choice_${index}`, [number(), ...this.#some(2, number)])),
      ...this.#some(1, () => 'reserved 2000, 2005 to 2010;'),
      ...this.#some(1, () => 'reserved "gone";'),
      ...this.#some(1, () => 'option deprecated = true;'),
      ...this.#some(this.#isProto3 ? 0 : 1, () => 'extensions 3000 to 3999;')
    ]
    const shuffled = statements
      .map(text => ({ text, rank: this.#random.fraction() }))
      .sort((one, other) => one.rank - other.rank)
    return `message ${name} {\n${shuffled.map(each => each.text).join(this.#pick(['\n', ' ', ' // note\n', '/**/']))}\n}`
  }

  /** A type, and one of the ways to name it in `from`. */
  #type(from: Named): [string | Named, string] {
    if (!this.#chance(3)) return Array(2).fill(this.#pick(TYPES)) as [string, string]
    const type = this.#pick(this.#types)
    const shared = type.path.slice(0, -1).filter((each, index) => from.path[index] === each).length
    const prefix = this.#pick(['', 'v1.', `${this.#package}.`, `.${this.#package}.`])
    return [type, prefix + type.path.slice(prefix === '' ? shared : 0).join('.')]
  }

  #name = (): string => `${this.#pick(['f', 'my_field_', 'camelCase', '_x', 'a__b', 'message'])}${this.#count++}`

  #field(owner: Named, number: number): string {
    const name = this.#name()
    const [type, written] = this.#type(owner)
    const member = (json: (depth: number) => string, isRequired = false): void => {
      owner.members.push(depth =>
        isRequired || (depth < 3 && !this.#chance(4)) ? [`"${name}":${json(depth + 1)}`] : []
      )
    }
    if (this.#chance(6)) {
      const key = this.#pick(KEYS)
      const keyText = (): string => this.#value(key, 0).replace(/^[^"].*/, '"$&"')
      member(depth => `{${[...new Set(this.#some(3, keyText))].map(each => `${each}:${this.#value(type, depth)}`)}}`)
      return `map<${key}, ${written}> ${name} = ${number};`
    }
    const isScalar = typeof type === 'string'
    const label = this.#pick(['optional', 'repeated', this.#isProto3 ? '' : isScalar ? 'required' : 'optional'])
    if (label === 'repeated') member(depth => `[${this.#some(3, () => this.#value(type, depth))}]`)
    else member(depth => this.#value(type, depth), label === 'required')
    const canPack = label === 'repeated' && isScalar && type !== 'string' && type !== 'bytes'
    const options = [
      ...this.#some(
        Number(!this.#isProto3 && isScalar && label !== 'repeated'),
        () => `default = ${this.#value(type, 0)}`
      ),
      ...this.#some(Number(this.#chance(4)), () => `json_name = "j${number}"`),
      ...this.#some(Number(canPack), () => `packed = ${this.#chance(2)}`),
      ...this.#some(Number(this.#chance(4)), () => 'deprecated = true')
    ]
    return `${label} ${written} ${name} = ${number}${options.length > 0 ? ` [${options}]` : ''};`
  }

  #oneof(owner: Named, name: string, numbers: number[]): string {
    const fields = numbers.map(number => ({ number, name: this.#name(), type: this.#type(owner) }))
    owner.members.push(depth =>
      this.#some(Number(depth < 3), () => this.#pick(fields)).map(
        each => `"${each.name}":${this.#value(each.type[0], depth + 1)}`
      )
    )
    return `oneof ${name} { ${fields.map(each => `${each.type[1]} ${each.name} = ${each.number};`).join(' ')} }`
  }

  #value(type: string | Named, depth: number): string {
    if (typeof type !== 'string')
      return type.isEnum
        ? `"${type.path.at(-1)}_${this.#pick(['A', 'B', 'C'])}"`
        : `{${type.members.flatMap(each => each(depth))}}`
    if (type === 'bool') return String(this.#chance(2))
    if (type === 'string') return JSON.stringify(this.#pick(STRINGS))
    if (type === 'bytes') return this.#pick(['""', '"AP8="', '"aGk="'])
    if (type === 'float' || type === 'double') return this.#pick(FLOATS)
    const bits = type.endsWith('64') ? 64n : 32n
    const [low, high] = /^(u|fixed)/.test(type) ? [0n, 2n ** bits - 1n] : [-(2n ** (bits - 1n)), 2n ** (bits - 1n) - 1n]
    return String(this.#pick([low, high, 0n, 1n, 300n]))
  }
}
