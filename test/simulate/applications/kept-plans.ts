// Shrunk plans that have shown a bug, each under the name of what must hold.
import type { Plan } from './plan/plan.ts'

export const KEPT_PLANS: Readonly<Record<string, Plan>> = {}
