// A key, a value or a header in one line.
import type { Bytes } from '../../contract/contract.ts'
import { bytes, NONE } from '../text/format.ts'

const LENGTH_MAX = 300

export const shortened = (text: string): string => (text.length > LENGTH_MAX ? `${text.slice(0, LENGTH_MAX)}…` : text)

export function Preview({ of }: { of: Bytes | null }) {
  if (of === null) return <em>null</em>
  if (of.misfit !== undefined) return <em title={of.misfit}>{of.misfit}</em>
  if (of.size === 0 && of.schema === undefined) return <em>empty</em>
  const { text } = of.decoded ?? of
  if (text === undefined) return <em title={of.schemaProblem}>{bytes(of.size)} binary</em>
  return shortened(text) || NONE
}
