// Compares the descriptors of Protobuf schemas, and the bytes of their records, with those of protoc.
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { clearField, clone, fromBinary, toBinary, toJson } from '@bufbuild/protobuf'
import {
  type DescriptorProto,
  FieldDescriptorProtoSchema,
  type FileDescriptorProto,
  FileDescriptorProtoSchema,
  FileDescriptorSetSchema
} from '@bufbuild/protobuf/wkt'
import { camelCase } from '../../../protocol/schema-formats/protobuf/model.ts'
import { run, which } from '../../../scripts/kafka/process.ts'
import { missingTool } from '../../missing-tools.ts'
import { generated } from '../../protocol/schema-formats/protobuf/generate.ts'
import { IMPORTS, parse, SAMPLES } from '../../protocol/schema-formats/protobuf/samples.ts'
import type { Suite } from '../frame/suite.ts'

export const protoc: Suite = {
  name: 'protoc',
  settings: {},
  async run({ scratch, fast }, checks) {
    if (which('protoc') === undefined) return checks.skip('descriptors', missingTool('protoc'))
    const count = fast ? 100 : 3000
    const texts = Array.from({ length: count }, (_, seed) => generated(seed).text)
    await checks.check('the descriptors of written files', () => compare(scratch, Object.values(SAMPLES)))
    await checks.check(`the descriptors of ${count} generated files`, () => compare(scratch, texts), {
      limitMs: 600_000
    })
    await checks.check('protoc reads records, and writes the same values', async () => {
      for (let seed = 0; seed < count / 20; seed++) await compareRecord(scratch, seed)
    })
  }
}

async function shell(folder: string, command: string): Promise<void> {
  const { code, stderr } = await run('sh', ['-c', command], { cwd: folder })
  assert.equal(code, 0, stderr.slice(-3000))
}

async function compile(folder: string, texts: readonly string[]): Promise<FileDescriptorProto[]> {
  const files = texts.map((text, index) => [`${index}.proto`, text] as const)
  for (const [path, text] of [...Object.entries(IMPORTS), ...files]) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), text)
  }
  await shell(folder, `protoc -o set ${files.map(([path]) => path).join(' ')}`)
  return fromBinary(FileDescriptorSetSchema, readFileSync(join(folder, 'set'))).file
}

const base64 = (file: FileDescriptorProto): string =>
  Buffer.from(toBinary(FileDescriptorProtoSchema, file)).toString('base64')

/** protoc writes a file name and the JSON name of every field, and has the types of maps and groups at other places. */
function asInRegistry(given: FileDescriptorProto): FileDescriptorProto {
  const file = clone(FileDescriptorProtoSchema, given)
  const messages: DescriptorProto[] = [...file.messageType]
  for (const each of messages) messages.push(...each.nestedType.sort((a, b) => (a.name < b.name ? -1 : 1)))
  for (const field of [...file.extension, ...messages.flatMap(each => [...each.field, ...each.extension])])
    if (field.jsonName === camelCase(field.name)) clearField(field, FieldDescriptorProtoSchema.field.jsonName)
  file.name = 'default'
  return file
}

async function compare(folder: string, texts: readonly string[]): Promise<void> {
  const schemas = texts.map(text => parse(text, IMPORTS))
  const ofSources = await compile(folder, texts)
  // Each file is registered as text, and as the descriptor that protoc has made of it.
  const stored = [...schemas, ...ofSources.map(each => parse(base64(each), IMPORTS))]
  const ofStored = [
    ...(await compile(
      folder,
      schemas.map(each => each.text)
    )),
    ...(await compile(
      folder,
      stored.slice(texts.length).map(each => each.text)
    ))
  ]
  for (const [index, schema] of stored.entries()) {
    const ours = asInRegistry(
      fromBinary(FileDescriptorProtoSchema, Buffer.from(schema.formatted('serialized') ?? '', 'base64'))
    )
    const theirs = asInRegistry(ofStored[index] as FileDescriptorProto)
    // toJson leaves out custom options. protoc writes each of their statements on its own, so they are compared as text.
    assert.deepEqual(toJson(FileDescriptorProtoSchema, ours), toJson(FileDescriptorProtoSchema, theirs), schema.text)
    assert.equal(parse(base64(ours), IMPORTS).text, parse(base64(theirs), IMPORTS).text)
    assert.equal(schema.normalized(), schemas[index % texts.length]?.normalized())
  }
}

async function compareRecord(folder: string, seed: number): Promise<void> {
  const { text, json } = generated(seed)
  const schema = parse(text)
  const codec = schema.codec()
  const payload = codec.encode(json())
  writeFileSync(join(folder, 'record.proto'), text)
  writeFileSync(join(folder, 'ours'), payload.subarray(1))
  const type = `${schema.recordNames[0]} record.proto`
  await shell(folder, `protoc --decode ${type} <ours >text && protoc --encode ${type} <text >theirs`)
  // protoc sorts the entries of maps. Numbers become strings, so that JSON.parse keeps their digits.
  const decoded = (bytes: Buffer): unknown =>
    JSON.parse(
      codec.decode(bytes).replace(/"(?:[^"\\]|\\.)*"|-?\d[\d.e+-]*/g, each => (each[0] === '"' ? each : `"${each}"`))
    )
  const theirs = readFileSync(join(folder, 'theirs'))
  assert.deepEqual(decoded(theirs), decoded(payload), `seed ${seed}`)
  assert.equal(theirs.length, payload.length - 1, `seed ${seed}`)
}
