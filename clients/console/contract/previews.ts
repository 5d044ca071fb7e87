// The fields with which a request executes exactly what its dry run has shown.
import { Type } from 'typebox'

export const CONFIRMATION = { dryRun: Type.Optional(Type.Boolean()), preview: Type.Optional(Type.String()) }

export const previewId = Type.Optional(
  Type.String({ description: 'Set in a dry run. The same request with this `preview` executes its plan, once' })
)
