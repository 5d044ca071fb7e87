// What every object store promises. The test of the stores and the suite with real servers share it.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import type { ObjectStore } from '../../../storage/store/store.ts'

export async function listed(store: ObjectStore, folder: string, after?: string): Promise<string[]> {
  const lines: string[] = []
  for await (const page of store.list(folder, after))
    lines.push(...page.map(each => `${each.name} ${each.sizeInBytes}`))
  return lines.sort()
}

/** `store` must be empty. With `manyKeys` above the size of a page, listings and deletions take several requests. */
export async function checkContract(store: ObjectStore, manyKeys: number): Promise<void> {
  assert.deepEqual(await listed(store, ''), [])
  assert.equal(await store.get('a/none'), null)
  const pieces = [randomBytes(700_000), Buffer.alloc(0), ...Array.from({ length: 1500 }, () => randomBytes(3))]
  const whole = Buffer.concat(pieces)
  await Promise.all([store.put('a/b/big.0-_', pieces), store.put('a/empty', []), store.put('ab', [Buffer.from('x')])])
  await store.put('a/b/big.0-_', pieces)
  assert((await store.get('a/b/big.0-_'))?.equals(whole))
  assert.equal((await store.get('a/empty'))?.length, 0)
  const { length: size } = whole
  for (const [position, length] of [
    [0, 1],
    [5, 600_000],
    [size - 2, 9],
    [size, 1],
    [size + 9, 1]
  ] as const)
    for (const into of [undefined, Buffer.alloc(length)]) {
      const bytes = await store.get('a/b/big.0-_', { position, length, into })
      assert(bytes?.equals(whole.subarray(position, position + length)))
    }
  assert.equal(await store.get('a/none', { position: 0, length: 1 }), null)
  assert.deepEqual(await listed(store, ''), ['a null', 'ab 1'])
  assert.deepEqual(await listed(store, 'a/'), ['b null', 'empty 0'])
  assert.deepEqual(await listed(store, 'none/'), [])

  const names = Array.from({ length: manyKeys }, (_, index) => `k${index}`)
  for (let from = 0; from < manyKeys; from += 25)
    await Promise.all(names.slice(from, from + 25).map(name => store.put(`many/${name}`, [Buffer.from('xy')])))
  assert.deepEqual(await listed(store, 'many/'), names.map(name => `${name} 2`).sort())
  const later = (await listed(store, 'many/', 'k2')).filter(line => line > 'k2 2')
  assert.deepEqual(later, names.flatMap(name => (name > 'k2' ? `${name} 2` : [])).sort())
  await store.deleteObjects([])
  await store.deleteObjects(['a/none'])
  await store.deleteObjects(['ab'])
  await store.deleteObjects([...names.map(name => `many/${name}`), 'none/none', 'a/empty'])
  assert.deepEqual(await listed(store, 'many/'), [])
  assert.deepEqual([await store.get('ab'), await store.get('a/empty')], [null, null])
  assert.deepEqual(await listed(store, 'a/b/'), [`big.0-_ ${size}`])

  const ended = assert.rejects(store.get('a/b/big.0-_'), { code: 'ERR_CLOSED' })
  store.close()
  await ended
}
