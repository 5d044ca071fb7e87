// Syntax colours for JSON and Protobuf. The text may be cut off anywhere.
import type { ComponentChildren } from 'preact'

/** A longer text stays plain, because its elements would freeze the page. */
const LENGTH_MAX = 100_000
const TOKENS = {
  comment: /\/\/.*|\/\*[\s\S]*?(?:\*\/|$)/,
  name: /"(?:[^"\\\n]|\\.)*"(?=\s*:)/,
  string: /"(?:[^"\\\n]|\\.)*"?/,
  literal: /-?\b\d[\d.]*(?:[eE][-+]?\d+)?|\b(?:true|false|null)\b/,
  keyword: /\b(?:syntax|edition|package|import|option|message|enum|oneof|map|repeated|optional|required|reserved)\b/
}
const KINDS = Object.keys(TOKENS)
const ANY_TOKEN = new RegExp(
  Object.values(TOKENS)
    .map(each => `(${each.source})`)
    .join('|'),
  'g'
)

export function Coloured({ text }: { text: string }) {
  if (text.length > LENGTH_MAX) return text
  const parts: ComponentChildren[] = []
  let end = 0
  for (const match of text.matchAll(ANY_TOKEN)) {
    const [token, ...groups] = match
    parts.push(text.slice(end, match.index), <span class={`token-${KINDS[groups.indexOf(token)]}`}>{token}</span>)
    end = match.index + token.length
  }
  return (
    <>
      {parts}
      {text.slice(end)}
    </>
  )
}
