// Export and import: ids, versions, contexts, soft deletions, configs and modes arrive, and nothing else changes.
import * as fc from 'fast-check'
import { test } from 'tap'
import { RegistryClient } from '../../../clients/operations/schemas/client.ts'
import {
  type Contents,
  contentsOf,
  contentsText,
  parseContents,
  type StoredVersion
} from '../../../clients/operations/schemas/contents.ts'
import { prepareImport, runImport } from '../../../clients/operations/schemas/import.ts'
import { missingReferences, planImport } from '../../../clients/operations/schemas/import-plan.ts'
import { registryOf } from '../../../clients/operations/schemas/through-broker.ts'
import { longOnly } from '../../form.ts'
import { shows } from '../../harness/shows.ts'
import { avro, record, startRegistry } from './samples.ts'

async function importInto(
  client: RegistryClient,
  contents: Contents,
  onAdded = (_: AbortController): void => {}
): Promise<void> {
  const stop = new AbortController()
  await runImport(client, await prepareImport(client, contents), { signal: stop.signal, onAdded: () => onAdded(stop) })
}

test('an import gives a registry all of an export, also in several runs', longOnly, async t => {
  const { client: source } = await startRegistry(t)
  const { client: target } = await startRegistry(t)
  await source.setConfig(null, { compatibility: 'NONE' })
  for (const type of ['"int"', '"long"', '"bytes"']) await source.register('a/b', avro(type))
  await source.delete('a/b', 1)
  await source.delete('a/b', 1, { permanent: true })
  await source.delete('a/b', 3)
  for (const context of ['', ':.eu:']) {
    await source.register(`${context}z`, avro(record('Z', {})))
    await source.register(`${context}b`, avro(record('B', { z: 'Z' }), [{ name: 'Z', subject: 'z', version: 1 }]))
  }
  for (const subject of ['b', 'z']) await source.delete(subject, null)
  await source.setConfig(':.eu:', { compatibility: 'FULL', normalize: true })
  await source.setConfig('a/b', { compatibility: 'FORWARD' })
  await source.setMode('a/b', 'READONLY')
  const text = contentsText(await contentsOf(source))
  const contents = parseContents(text, 'export')
  t.strictSame(
    contents.versions.map(({ subject, version, id, deleted }) => [subject, version, id, deleted].join()),
    [':.eu:b,1,2,false', ':.eu:z,1,1,false', 'a/b,2,2,false', 'a/b,3,3,true', 'b,1,5,true', 'z,1,4,true']
  )
  const withoutZ = { ...contents, versions: contents.versions.filter(each => each.subject !== ':.eu:z') }
  t.strictSame([contents, withoutZ].map(missingReferences), [[], [':.eu:z version 1']])
  await importInto(target, contents, stop => stop.abort())
  const stopped = await contentsOf(target)
  t.strictSame([stopped.versions.length, stopped.settings.filter(each => each.mode === 'IMPORT')], [1, []])
  await importInto(target, contents)
  t.equal(contentsText(await contentsOf(target)), text)
  const nothing = {
    added: [],
    deleted: [],
    configs: [],
    modes: [],
    leftInImport: [],
    reserved: [],
    conflicts: [],
    doubts: []
  }
  t.strictSame(await prepareImport(target, contents), nothing)
  await target.setMode('z', 'IMPORT', { force: true })
  t.strictSame((await prepareImport(target, contents)).leftInImport, ['z'])
  t.equal(await target.register('new', avro('"float"')), 6)
})

test('the ids of permanently deleted schemas are not given again after an import', longOnly, async t => {
  const { client: source } = await startRegistry(t)
  const { client: target } = await startRegistry(t)
  for (const subject of ['a', ':.eu:a']) {
    for (const type of ['"int"', '"long"']) await source.register(subject, avro(type))
    for (const permanent of [false, true]) await source.delete(subject, 2, { permanent })
  }
  await importInto(target, parseContents(contentsText(await contentsOf(source)), 'export'))
  for (const subject of ['b', ':.eu:b']) t.equal(await target.register(subject, avro('"bytes"')), 3)
})

const stored = (subject: string, version: number, id: number, schema: string): StoredVersion => {
  return { subject, version, id, ...avro(schema), deleted: false }
}

test('conflicts stop an import before any change, and a failure leaves the modes as they were', longOnly, async t => {
  const { client, remote } = await startRegistry(t)
  await client.register('a', avro('"int"'))
  await client.setMode('a', 'READONLY')
  const before = await contentsOf(client)
  const of = (...versions: StoredVersion[]): Contents => ({ versions, settings: [], highestIds: [] })
  await t.rejects(
    importInto(client, of(stored('x', 1, 9, '"null"'), stored('b', 1, 1, '"long"'))),
    /b version 1 has the id 1, which here is that of another schema/
  )
  await t.rejects(importInto(client, of(stored('a', 1, 2, '"int"'))), /but here it has the id 1/)
  await importInto(client, of(stored('a', 1, 1, '{ "type": "int" }')))
  const failing = new RegistryClient(async request =>
    request.method === 'POST' ? { status: 500, body: '' } : await registryOf(remote)(request)
  )
  await t.rejects(importInto(failing, of(stored('a', 2, 7, '"long"'))), /a version 2 \(id 7\): .* 500/)
  t.strictSame(await contentsOf(client), before)
})

test('a schema that was deleted and registered again keeps both of its versions', longOnly, async t => {
  const { client } = await startRegistry(t)
  const versions = [{ ...stored('a', 1, 5, '"int"'), deleted: true }, stored('a', 2, 5, '"int"')]
  await importInto(client, { versions: versions.slice(0, 1), settings: [], highestIds: [] })
  await importInto(client, { versions, settings: [], highestIds: [] })
  shows(t, (await contentsOf(client)).versions, [
    { version: 1, deleted: true },
    { version: 2, deleted: false }
  ])
})

test('a version is imported after those that it refers to, and after the earlier ones of its subject', async t => {
  const steps = fc.array(
    fc.record({ subject: fc.constantFrom('a', 'b', 'c'), id: fc.nat(), refers: fc.array(fc.nat()) })
  )
  const isOrdered = fc.property(steps, all => {
    const versions: StoredVersion[] = []
    for (const [at, { subject, id, refers }] of all.entries()) {
      const references = refers.flatMap(each => versions[each % at] ?? []).map(each => ({ ...each, name: '' }))
      versions.push({ ...stored(subject, at + 1, id, ''), references })
    }
    const { added } = planImport(
      { versions, settings: [], highestIds: [] },
      { versions: [], settings: [], highestIds: [] }
    )
    const needs = (one: StoredVersion, other: StoredVersion): boolean =>
      one.references.some(each => each.version === other.version) ||
      (one.subject === other.subject && one.version > other.version)
    return added.length === all.length && added.every((one, at) => !added.slice(at).some(other => needs(one, other)))
  })
  await t.resolves(fc.assert(isOrdered))
})

test('a file that is no export is refused', async t => {
  const text = contentsText({
    highestIds: [],
    versions: [stored('a', 1, 1, '"int"')],
    settings: [{ scope: null, config: null, mode: 'IMPORT' }]
  })
  t.throws(() => parseContents(text.slice(0, -9), 'x'), /^x: it is not valid JSON, or not complete/)
  t.throws(() => parseContents(record('A', {}), 'x'), /moldau schema register/)
  t.throws(() => parseContents(text.replace('"id":1', '"id":"1"'), 'x'), /entry 1 of "versions"/)
  t.throws(() => parseContents(text.replace('"IMPORT"', '1'), 'x'), /entry 1 of "settings"/)
})
