// Reads .proto text into the model: proto2, proto3 and editions. Only the grammar is checked here.
import {
  EDITIONS,
  ENUM_NUMBER_MAX,
  type Enum,
  type Extend,
  FIELD_NUMBER_MAX,
  type Field,
  type File,
  IMPORT_KINDS,
  type Import,
  type Label,
  type Message,
  type Method,
  NESTING_MAX,
  type Oneof,
  type Option,
  type Range,
  type Reserved,
  type Service,
  shortened,
  type Visibility
} from './model.ts'
import { bracketOptions, optionStatement } from './parse-options.ts'
import { Scanner } from './scanner.ts'

interface Declared {
  options: Option[]
  messages: Message[]
  enums: Enum[]
  extends: Extend[]
}

/** A descriptor repeats the options for each range. */
const RANGES_WITH_OPTIONS_MAX = 8
const LABELS = ['optional', 'required', 'repeated'] as const

export function parseText(text: string): File {
  const scanner = new Scanner(text)
  const declared: Declared = { options: [], messages: [], enums: [], extends: [] }
  const imports: Import[] = []
  const services: Service[] = []
  let syntax = ''
  let name = ''
  for (let isFirst = true; scanner.token !== ''; isFirst = false) {
    if (scanner.token === 'syntax' || scanner.token === 'edition') {
      if (!isFirst) scanner.fail(`'${scanner.token}' must be the first statement`)
      syntax = syntaxStatement(scanner)
    } else if (scanner.takes('package')) {
      if (name !== '') scanner.fail('a file has only one package')
      name = scanner.kind === 'name' ? scanner.path('a name') : scanner.expected('the name of the package')
      scanner.expect(';')
    } else if (scanner.takes('import')) imports.push(importStatement(scanner))
    else if (scanner.takes('service')) services.push(service(scanner))
    else if (!scanner.takes(';') && !takesDeclaration(scanner, declared, 0))
      scanner.expected('message, enum, import, package, option, extend or service')
  }
  imports.sort((one, other) => IMPORT_KINDS.indexOf(one.kind) - IMPORT_KINDS.indexOf(other.kind))
  return { ...declared, syntax, package: name, imports, services }
}

function syntaxStatement(scanner: Scanner): string {
  const keyword = scanner.next()
  const known = keyword === 'syntax' ? ['proto2', 'proto3'] : [...EDITIONS.keys()]
  scanner.expect('=')
  const syntax = scanner.string('a string').toString()
  if (!known.includes(syntax))
    scanner.fail(`the ${keyword} ${JSON.stringify(shortened(syntax))} is unknown: use ${known.join(' or ')}`)
  scanner.expect(';')
  return syntax
}

function importStatement(scanner: Scanner): Import {
  const kind = IMPORT_KINDS.find(each => each !== '' && scanner.takes(each)) ?? ''
  const path = scanner.string('the path of a file in quotes').toString()
  scanner.expect(';')
  return { path, kind }
}

function block(scanner: Scanner, statement: () => void): void {
  scanner.expect('{')
  while (!scanner.takes('}')) {
    if (scanner.token === '') scanner.expected("'}'")
    if (!scanner.takes(';')) statement()
  }
}

function takesDeclaration(scanner: Scanner, into: Declared, depth: number): boolean {
  const isMarked = ['local', 'export'].includes(scanner.token) && ['message', 'enum'].includes(scanner.following())
  const visibility = (isMarked ? scanner.next() : '') as Visibility
  if (scanner.takes('message'))
    into.messages.push(message(scanner, scanner.name('the name of the message'), visibility, depth + 1))
  else if (scanner.takes('enum')) into.enums.push(enumeration(scanner, visibility))
  else if (scanner.takes('option')) into.options.push(optionStatement(scanner))
  else if (scanner.takes('extend')) {
    const extendee = scanner.path('the name of a message')
    const fields: Field[] = []
    block(scanner, () => fields.push(field(scanner, depth)))
    into.extends.push({ extendee, fields })
  } else return false
  return true
}

function message(scanner: Scanner, name: string, visibility: Visibility, depth: number): Message {
  if (depth > NESTING_MAX) scanner.fail(`messages are nested more than ${NESTING_MAX} levels deep`)
  const found = {
    name,
    visibility,
    options: [],
    messages: [],
    enums: [],
    extends: [],
    fields: [] as Field[],
    oneofs: [] as Oneof[],
    reserved: [] as Reserved[],
    extensionRanges: [] as Message['extensionRanges'][number][]
  }
  block(scanner, () => {
    if (scanner.takes('oneof')) found.oneofs.push(oneof(scanner, depth))
    else if (scanner.takes('reserved')) found.reserved.push(reserved(scanner, FIELD_NUMBER_MAX))
    else if (scanner.takes('extensions')) {
      const ranges = separated(scanner, () => range(scanner, FIELD_NUMBER_MAX))
      const options = bracketOptions(scanner)
      if (options.length > 0 && ranges.length > RANGES_WITH_OPTIONS_MAX)
        scanner.fail(`at most ${RANGES_WITH_OPTIONS_MAX} ranges can share their options`)
      found.extensionRanges.push({ ranges, options })
      scanner.expect(';')
    } else if (!takesDeclaration(scanner, found, depth)) found.fields.push(field(scanner, depth))
  })
  found.fields.sort(groupsLast)
  return found
}

const groupsLast = (one: Field, other: Field): number => Number('group' in one) - Number('group' in other)

function oneof(scanner: Scanner, depth: number): Oneof {
  const name = scanner.name('the name of the oneof')
  const options: Option[] = []
  const fields: Field[] = []
  block(scanner, () => {
    if (LABELS.some(each => each === scanner.token)) scanner.fail(`a field in a oneof cannot be ${scanner.token}`)
    if (scanner.token === 'map' && scanner.following() === '<') scanner.fail('a map cannot be in a oneof')
    if (scanner.takes('option')) options.push(optionStatement(scanner))
    else fields.push(field(scanner, depth))
  })
  return { name, options, fields: fields.sort(groupsLast) }
}

function field(scanner: Scanner, depth: number): Field {
  const label: Label = LABELS.find(each => scanner.takes(each)) ?? ''
  let type = scanner.path('the type of a field')
  let mapKey: string | undefined
  if (type === 'map' && scanner.takes('<')) {
    if (label !== '') scanner.fail(`a map cannot be ${label}`)
    mapKey = scanner.path('the type of the keys')
    scanner.expect(',')
    type = scanner.path('the type of the values')
    scanner.expect('>')
  }
  const name = scanner.name('the name of the field')
  scanner.expect('=')
  const found = { label, type, name, number: scanner.int32('the number of a field'), options: bracketOptions(scanner) }
  if (type === 'group' && mapKey === undefined && scanner.token === '{')
    return { ...found, type: name, name: name.toLowerCase(), group: message(scanner, name, '', depth + 1) }
  scanner.expect(';')
  return mapKey === undefined ? found : { ...found, mapKey }
}

function separated<T>(scanner: Scanner, item: () => T): T[] {
  const items = [item()]
  while (scanner.takes(',')) items.push(item())
  return items
}

function range(scanner: Scanner, max: number): Range {
  const from = scanner.int32('a number')
  if (!scanner.takes('to')) return { from, to: from }
  return { from, to: scanner.takes('max') ? max : scanner.int32('a number') }
}

function reserved(scanner: Scanner, max: number): Reserved {
  const items = separated(scanner, () => {
    if (scanner.kind === 'string') return scanner.string('a name').toString()
    return scanner.kind === 'name' ? scanner.next() : range(scanner, max)
  })
  scanner.expect(';')
  return items
}

function enumeration(scanner: Scanner, visibility: Visibility): Enum {
  const found = {
    name: scanner.name('the name of the enum'),
    visibility,
    options: [] as Option[],
    reserved: [] as Reserved[],
    values: [] as Enum['values'][number][]
  }
  block(scanner, () => {
    const name = scanner.name('the name of a value')
    if (name === 'option' && scanner.token !== '=') found.options.push(optionStatement(scanner))
    else if (name === 'reserved' && scanner.token !== '=') found.reserved.push(reserved(scanner, ENUM_NUMBER_MAX))
    else {
      scanner.expect('=')
      found.values.push({ name, number: scanner.int32('the number of a value'), options: bracketOptions(scanner) })
      scanner.expect(';')
    }
  })
  return found
}

function service(scanner: Scanner): Service {
  const name = scanner.name('the name of the service')
  const options: Option[] = []
  const methods: Method[] = []
  block(scanner, () => {
    if (scanner.takes('option')) options.push(optionStatement(scanner))
    else methods.push(method(scanner))
  })
  return { name, options, methods }
}

function method(scanner: Scanner): Method {
  const argument = (): Method['input'] => {
    scanner.expect('(')
    const found = { isStream: scanner.takes('stream'), type: scanner.path('the name of a message') }
    scanner.expect(')')
    return found
  }
  scanner.expect('rpc')
  const name = scanner.name('the name of the method')
  const input = argument()
  scanner.expect('returns')
  const output = argument()
  const options: Option[] = []
  if (!scanner.takes(';'))
    block(scanner, () => {
      scanner.expect('option')
      options.push(optionStatement(scanner))
    })
  return { name, input, output, options }
}
