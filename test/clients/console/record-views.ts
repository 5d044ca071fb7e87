// Numbered records, and readers of the search and the live view of /api.
import assert from 'node:assert/strict'
import { Value } from 'typebox/value'
import { RecordPage } from '../../../clients/console/contract/contract.ts'
import type { Remote } from '../../../clients/operations/requests/remote.ts'
import { type OutgoingRecord, RecordWriter } from '../../../clients/operations/requests/writer.ts'

export const numbers = (from: number, to: number): string[] =>
  Array.from({ length: to - from }, (_, at) => `${from + at}`)

export async function write(
  remote: Remote,
  topic: string,
  values: readonly string[],
  fieldsOf: (index: number) => Partial<OutgoingRecord> = () => ({ partition: 0 })
): Promise<void> {
  const writer = await RecordWriter.open(remote)
  for (const [index, value] of values.entries())
    await writer.write({ topic, key: null, value: Buffer.from(value), ...fieldsOf(index) })
  await writer.flush()
}

/** Each call returns the next response, as `values` and the other fields. */
export function pager(address: string, path: string, query: Record<string, string> = {}) {
  let cursor: string | null = null
  return async () => {
    const response = await fetch(
      `${address}/api/topics/${path}?${new URLSearchParams({ ...query, ...(cursor && { cursor }) })}`
    )
    const page: unknown = await response.json()
    assert(Value.Check(RecordPage, page), JSON.stringify(page))
    cursor = page.cursor
    return { ...page, values: page.records.map(each => each.value?.text) }
  }
}

/** The values of all pages that are left. */
export async function restOf(next: ReturnType<typeof pager>): Promise<(string | undefined)[]> {
  const { values, cursor } = await next()
  return cursor === null ? values : [...values, ...(await restOf(next))]
}
