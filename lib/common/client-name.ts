/** Matches a valid name for a client. The name must be safe as a file name, as a common name, and in YAML. */
export const CLIENT_NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;

export const CLIENT_NAME_FORM =
  'at most 63 letters, digits, ".", "_" or "-", starting with a letter or digit';

/**
 * Matches the common name of a user's own certificate, as far as it can name a client. It excludes what people cannot
 * see, and what Terraform would evaluate.
 */
export const COMMON_NAME = /^(?!\s)(?!.*[$%]\{)\P{C}{1,255}(?<!\s)$/u;
