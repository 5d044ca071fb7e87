// A finding of a check, with its advice.
import type { Finding } from '../../contract/contract.ts'
import { capital } from '../text/format.ts'

export function FindingNotice({ finding: { level, text, advice } }: { finding: Finding }) {
  return (
    <div class={`notice ${level}`}>
      <strong>{capital(text)}</strong>
      {advice && <Advice text={advice} />}
    </div>
  )
}

/** Makes a sentence of each step. A command stays as it is, because it may contain any name. */
function Advice({ text }: { text: string }) {
  const [, before = text, command, after = ''] =
    /^(.*?)'(moldau .*)'( .*)$/s.exec(text) ?? /^(.*?)(moldau .*)$/s.exec(text) ?? []
  const sentences = (part: string): string => part.replace(/; (.)/g, (_, first: string) => `. ${first.toUpperCase()}`)
  return (
    <span>
      {capital(sentences(before))}
      {command !== undefined && <code>{command}</code>}
      {sentences(after)}
      {(command === undefined || after !== '') && '.'}
    </span>
  )
}
