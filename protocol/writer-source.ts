// Generates the source code of encoders. In the generated code, consecutive values of fixed size share one check of the
// free space, and omitted fields get their default values.

import { type Field, type Fields, fixedBytes, isFlexible, isNullable, isPresent, type Message } from './schema.ts'

export function writerSource(of: Message, version: number): string {
  const writer = new WriterWriter(version, isFlexible(of, version))
  writer.struct('d', of.fields)
  writer.flush()
  return `const NONE = Object.freeze([]), BARE = Object.freeze({})
return function write(s, d) {
const b = s.bytes, dv = s.view, limit = s.limit
let p = s.position, n = 0
${writer.lines.join('\n')}
s.position = p
}`
}

class WriterWriter {
  readonly lines: string[] = []
  readonly #version: number
  readonly #flexible: boolean
  #names = 0
  /** Pending statements that write fixed-size values, #runBytes bytes in total. `flush` emits them after a single check
   *  for free space. */
  #run: string[] = []
  #runBytes = 0

  constructor(version: number, flexible: boolean) {
    this.#version = version
    this.#flexible = flexible
  }

  #name(): string {
    return `$${this.#names++}`
  }

  #line(code: string): void {
    this.flush()
    this.lines.push(code)
  }

  flush(): void {
    if (this.#runBytes === 0) return
    this.lines.push(`if (p + ${this.#runBytes} > limit) throw FULL`, ...this.#run, `p += ${this.#runBytes}`)
    this.#run = []
    this.#runBytes = 0
  }

  #fixed(size: number, code: (at: string) => string): void {
    this.#run.push(code(this.#runBytes === 0 ? 'p' : `p + ${this.#runBytes}`))
    this.#runBytes += size
  }

  struct(from: string, fields: Fields): void {
    const tagged: { field: Field; local: string; has: string; name: string }[] = []
    for (const [name, field] of Object.entries(fields)) {
      if (!isPresent(field, this.#version)) continue
      const local = this.#name()
      this.#declare(`let ${local} = ${from}.${name}`)
      if (field.shape.tagNumber >= 0) {
        const has = this.#name()
        this.#declare(`const ${has} = ${this.#differs(local, field)}`)
        tagged.push({ field, local, has, name })
      } else {
        this.#declare(`if (${local} === undefined) ${local} = ${this.#fallback(field)}`)
        this.#value(local, field, name)
      }
    }
    if (this.#flexible) this.#tags(tagged.sort((a, b) => a.field.shape.tagNumber - b.field.shape.tagNumber))
  }

  /** Emits a declaration immediately, before the statements that wait for `flush`. This is safe, because a declaration
   *  does not depend on these statements. */
  #declare(code: string): void {
    this.lines.push(code)
  }

  #fallback(field: Field): string {
    const { kind, fallback } = field.shape
    if (fallback === null) return 'null'
    if (kind === 'array') return 'NONE'
    if (kind === 'bytes') return 'EMPTY_BYTES'
    if (kind === 'struct') return 'BARE'
    if (kind === 'hash64') return `${fallback}n`
    return typeof fallback === 'number' ? `${fallback}` : JSON.stringify(fallback)
  }

  /** The condition under which a tagged field is written. Like Kafka's encoder, the generated code omits fields that
   *  have their default value. */
  #differs(local: string, field: Field): string {
    const { kind, fallback } = field.shape
    if (fallback === null) return `${local} !== undefined && ${local} !== null`
    if (kind === 'array' || kind === 'bytes')
      return `${local} !== undefined && (${local} === null || ${local}.length !== 0)`
    if (kind === 'struct') {
      const parts = Object.entries(field.shape.fields as Fields)
      const inner = parts.map(([name, part]) => `(${this.#differs(`${local}.${name}`, part)})`)
      return `${local} !== undefined && (${[`${local} === null`, ...inner].join(' || ')})`
    }
    return `${local} !== undefined && ${local} !== ${this.#fallback(field)}`
  }

  #tags(tagged: readonly { field: Field; local: string; has: string; name: string }[]): void {
    if (tagged.length === 0) {
      this.#fixed(1, at => `dv.setInt8(${at}, 0)`)
      return
    }
    this.#line(`p = putUvarint(b, p, limit, ${tagged.map(({ has }) => `(${has} ? 1 : 0)`).join(' + ')})`)
    for (const { field, local, has, name } of tagged) {
      const at = this.#name()
      this.#line(`if (${has}) {`)
      this.#line(`p = putUvarint(b, p, limit, ${field.shape.tagNumber})`)
      this.#line(`const ${at} = p++`)
      this.#value(local, field, name)
      this.#line(`p = closeTag(b, ${at}, p, limit)\n}`)
    }
  }

  #value(local: string, field: Field, name: string): void {
    const { kind } = field.shape
    const size = fixedBytes(field)
    if (size > 0) this.#fixed(size, at => this.#number(local, field, at))
    else if (kind === 'struct') this.#struct(local, field, name)
    else this.#sized(local, field, name)
  }

  #number(local: string, field: Field, at: string): string {
    switch (field.shape.kind) {
      case 'bool':
        return `dv.setInt8(${at}, ${local} ? 1 : 0)`
      case 'i8':
        return `dv.setInt8(${at}, ${local})`
      case 'i16':
      case 'u16':
        return `dv.setInt16(${at}, ${local})`
      case 'i32':
      case 'u32':
        return `dv.setInt32(${at}, ${local})`
      case 'i64':
        return `dv.setInt32(${at}, Math.floor(${local} / 4294967296)); dv.setInt32(${at} + 4, ${local})`
      case 'i64max':
        return (
          `if (${local} === INT64_MAX) { dv.setInt32(${at}, 0x7fffffff); dv.setInt32(${at} + 4, -1) } else {` +
          ` dv.setInt32(${at}, Math.floor(${local} / 4294967296)); dv.setInt32(${at} + 4, ${local}) }`
        )
      case 'hash64':
        return `dv.setBigInt64(${at}, ${local})`
      case 'f64':
        return `dv.setFloat64(${at}, ${local})`
      default:
        return `putUuid(b, ${at}, ${local})`
    }
  }

  #struct(local: string, field: Field, name: string): void {
    const inner = field.shape.fields as Fields
    if (!isNullable(field, this.#version)) {
      this.#declare(`if (${local} === null) refuseNull('${name}')`)
      this.struct(local, inner)
      return
    }
    // A nullable tagged struct begins with an unsigned varint: 0 for null, 1 for present (MessageDataGenerator). A
    // nullable untagged struct begins with an int8: -1 for null, 1 for present.
    const absent = field.shape.tagNumber < 0 ? -1 : 0
    this.#fixed(1, at => `dv.setInt8(${at}, ${local} === null ? ${absent} : 1)`)
    this.#line(`if (${local} !== null) {`)
    this.struct(local, inner)
    this.#line('}')
  }

  /** Text, bytes, records and arrays: a length followed by the content. */
  #sized(local: string, field: Field, name: string): void {
    const { kind, rigid } = field.shape
    const compact = this.#flexible && !rigid
    this.#line(`if (${local} === null) {`)
    if (!isNullable(field, this.#version)) this.#line(`refuseNull('${name}')`)
    else if (compact) this.#fixed(1, at => `dv.setInt8(${at}, 0)`)
    else if (kind === 'text') this.#fixed(2, at => `dv.setInt16(${at}, -1)`)
    else this.#fixed(4, at => `dv.setInt32(${at}, -1)`)
    this.#line('} else {')
    if (kind === 'text') this.#line(`p = putText(b, p, limit, ${local}, ${compact})`)
    else {
      const measure = kind === 'bytes' ? 'sizeOf' : 'countOf'
      const count = kind === 'records' ? this.#recordsSize(local) : `${measure}(${local})`
      if (compact) this.#line(`p = putUvarint(b, p, limit, ${count} + 1)`)
      else this.#fixed(4, at => `dv.setInt32(${at}, ${count})`)
      if (kind === 'bytes') this.#line(`p = putBytes(b, p, limit, ${local})`)
      else if (kind === 'records') this.#line(`s.position = p; s.pass(${local}); p = s.position`)
      else this.#array(local, field, name)
    }
    this.#line('}')
  }

  #recordsSize(local: string): string {
    this.#line(
      `if (Array.isArray(${local})) { n = 0; for (const part of ${local}) n += sizeOfPart(part) } else n = sizeOf(${local})`
    )
    return 'n'
  }

  #array(local: string, field: Field, name: string): void {
    const index = this.#name()
    const item = this.#name()
    this.#line(`for (let ${index} = 0; ${index} < ${local}.length; ${index}++) {`)
    this.lines.push(`const ${item} = ${local}[${index}]`)
    this.#value(item, field.shape.element as Field, name)
    this.#line('}')
  }
}
