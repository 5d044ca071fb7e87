// A field for a duration or a size. It shows how its text is understood, and keeps its form from being submitted with a
// text that is not.
import { type AmountUnit, readAmount } from '../text/typed-amount.ts'
import { Field, inputOf } from './ui.tsx'

interface Props {
  readonly label: string
  readonly unit: AmountUnit
  /** Shown while the field is empty, or has a value without a unit, such as -1. */
  readonly hint: string
  readonly value: string
  readonly set: (value: string) => void
  readonly placeholder?: string
  readonly autofocus?: boolean
}

export function AmountField({ label, unit, hint, value, set, ...attributes }: Props) {
  const reading = value.trim() === '' ? { text: '' } : readAmount(value, unit)
  const problem = 'problem' in reading ? reading.problem : ''
  return (
    <Field label={label} hint={'problem' in reading ? problem : reading.text || hint}>
      <input
        {...attributes}
        ref={(input: HTMLInputElement | null) => input?.setCustomValidity(problem)}
        spellcheck={false}
        autocapitalize="none"
        aria-invalid={problem !== ''}
        value={value}
        onInput={inputOf(set)}
      />
    </Field>
  )
}
