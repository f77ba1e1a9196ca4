#!/usr/bin/env bash
# Shares pki/NAME through Git, encrypted with age. Run it in the project's folder. See README.md.
set -euo pipefail
export LC_ALL=C COPYFILE_DISABLE=1 # On macOS, tar would add files with metadata.

fail() {
  printf 'error: %s\n' "$1" >&2
  printf '  %s\n' "${@:2}" >&2
  exit 1
}

WORD='[A-Za-z0-9][A-Za-z0-9._-]*'
USAGE="^(share|load) $WORD( --force)?\$"
[[ $* =~ $USAGE ]] || fail "invalid arguments" "usage: $0 share|load NAME [--force]"
name=$2 force=${3:-}
folder=pki/$name shared=team/$name
identity=${AGE_IDENTITY:-$HOME/.config/age/identity}
subject="Update the certificates of $name"
keep_mine="to replace the team's files, which stay in Git's history: $0 share $name --force"
take_theirs="to replace your files, which stay in pki/.old: $0 load $name --force"
repair="revert the commit that broke it, or run this where $folder is correct: $0 share $name --force"

# Keys in plain text never leave pki/, which Git ignores. Other users cannot enter the folders of mktemp.
mkdir -p pki
echo '*' >pki/.gitignore
work=$(mktemp -d pki/.work.XXXXXX)
trap 'rm -rf "$work"' EXIT
mkdir -m 700 "$work"/{mine,theirs}
mkdir -p "$work/$shared"
committed=$work/$shared

# Lists the files of a folder. Hidden files are locks and unfinished writes.
files() { (cd "$1" && find . ! -type d ! -path '*/.*' | cut -c 3- | sort); }

# Selects the files of an archive. Unknown files, such as client-ca.key.bak, count as CA keys.
only() {
  awk -v archive="$1" '{ forAll = /^(members|clients)\/|\.crt$|^(target|deployment|finished-rotation-step)$/ }
    forAll == (archive == "keys")'
}

# Prints a hash of the files in the folder $1 whose names are on standard input, which may be empty.
digest() { (cd "$1" && tr '\n' '\0' | xargs -0 cksum /dev/null) | git hash-object --stdin; }

has_plain_names() { ! grep -Evx "$WORD(/$WORD)*" >&2; }

create_parent() { [ -d "${1%/*}" ] || mkdir -p "${1%/*}"; }

copy_certificates() {
  mkdir -p "$2"
  files "$1" | sed -n '/\.crt$/p' | while read -r file; do
    [[ $(<"$1/$file") != *"PRIVATE KEY"* ]] || fail "$file contains a private key" "move the key to a .key file"
    create_parent "$2/$file"
    cp "$1/$file" "$2/$file"
  done
}

# Anyone can encrypt an archive for the team. So tar only prints contents: it creates no links, and chooses no paths.
unpack() {
  if ! age -d -i "$identity" "$committed/$1.age" >"$work/tar" 2>"$work/error"; then
    grep -q 'no identity matched' "$work/error" || fail "cannot decrypt $shared/$1.age" "$(head -n 1 "$work/error")"
    [ "$1" = ca-keys ] || fail "$shared/$1.age is not encrypted for $identity" \
      "ask a teammate to add your public key to $shared.$1.recipients, and to run: $0 share $name"
    note=", without the CA keys"
    return
  fi
  tar -tf "$work/tar" | has_plain_names || fail "$shared/$1.age has invalid file names" "$repair"
  tar -tf "$work/tar" | only "$1" | while read -r file; do
    create_parent "$work/theirs/$file"
    tar -xOf "$work/tar" "$file" >"$work/theirs/$file"
  done
}

# Encrypts an archive if its files or its recipients have changed.
pack() {
  local recipients=$shared.$1.recipients
  # This also rejects a private key in the list, which is about to be committed.
  age -R "$recipients" </dev/null >/dev/null
  files "$work/mine" | only "$1" >"$work/list"
  if cmp -s "$recipients" "$committed/$1.encrypted-for"; then
    [ "$(digest "$work/mine" <"$work/list")" != "$(files "$work/theirs" | only "$1" | digest "$work/theirs")" ] ||
      return 0
  elif [ ! -s "$work/list" ]; then
    echo "warning: $recipients applies only after a teammate with these keys runs: $0 share $name" >&2
    return
  fi
  (cd "$work/mine" && tar -cf - --format=ustar -T ../list) | age -R "$recipients" >"$committed/$1.age"
  touch "$committed/$1.encrypted-for"
  comm -23 <(sort "$recipients") <(sort "$committed/$1.encrypted-for") | sed -n "/^[^#]/s/^/new reader of $1.age: /p"
  cp "$recipients" "$committed/$1.encrypted-for"
}

is_shared() { git cat-file -e "HEAD:./$shared" 2>/dev/null; }

copy_committed() {
  git archive HEAD "$shared" >"$work/tar"
  tar -xf "$work/tar" -C "$work"
  # A write to a committed link could overwrite a key.
  find "$committed" -type l -delete
}

last_commit() { git rev-list -1 HEAD -- "$shared"; }

# Records in the folder $1 that the team has the files with the hash $2.
mark_shared() {
  last_commit >"$1/.shared-commit"
  echo "$2" >"$1/.shared"
}

# Sets `mine` to the hash of the folder, and `base` to its hash after the last share or load.
read_mine() {
  [ ! -d "$folder" ] || cp -RL "$folder/." "$work/mine"
  mine=$(files "$work/mine" | digest "$work/mine")
  base=$(cat "$folder/.shared" 2>/dev/null || digest . </dev/null)
}

# Sets `theirs` to the hash of the committed files.
read_theirs() {
  unpack keys
  [ ! -e "$committed/ca-keys.age" ] || unpack ca-keys
  copy_certificates "$work/theirs" "$work/certificates"
  diff -r "$work/certificates" "$committed/certificates" >/dev/null ||
    fail "$shared/keys.age differs from $shared/certificates" "$repair"
  theirs=$(files "$work/theirs" | digest "$work/theirs")
}

refuse_conflict() {
  [ "$mine" = "$base" ] || [ "$theirs" = "$base" ] || [ "$mine" = "$theirs" ] ||
    fail "both you and a teammate have changed $folder" \
      "keep the files that were deployed last, then repeat the other change" "$keep_mine" "$take_theirs"
}

# Lists the keys in the folder $1 of which the folder $2 has only the certificate.
dropped_keys() {
  for key in $(files "$work/$1" | grep '\.key$'); do
    [ -e "$work/$2/$key" ] || [ ! -e "$work/$2/${key%.key}.crt" ] || echo "$key"
  done
}

refuse_lost_keys() {
  [ "$theirs" = "$base" ] || [ "$theirs" = "$mine" ] || fail "$folder is out of date" "run: $0 load $name"
  [ -z "$note" ] || [ -z "$(files "$work/mine" | only ca-keys)" ] ||
    fail "$folder has files that would replace $shared/ca-keys.age, which you cannot read" "$take_theirs" "$keep_mine"
  for key in $(dropped_keys theirs mine); do fail "$folder/$key not found" "$take_theirs"; done
}

# Even --force must not replace the CA keys with other files, or separate them from their certificates.
protect_ca_keys() {
  if [ ! -e "$committed/ca-keys.age" ] || compgen -G "$work/mine/*-ca.key" >/dev/null; then return; fi
  for file in $(files "$work/mine" | only ca-keys); do
    fail "$folder/$file would replace the team's CA keys" "move it out of $folder"
  done
  for file in {client,peer}-ca.crt; do
    cmp -s "$work/mine/$file" "$committed/certificates/$file" ||
      fail "$folder/$file differs from the team's, and you do not have its key" "$take_theirs"
  done
}

refuse_older_files() {
  local known
  known=$(cat "$folder/.shared-commit" 2>/dev/null || :)
  [ "$known" = "$(last_commit)" ] || ! git merge-base --is-ancestor "$(last_commit)" "$known" 2>/dev/null ||
    fail "$folder is newer than this branch" "first merge the commit $known" "$take_theirs"
  [ -n "$note" ] || for key in $(dropped_keys mine theirs); do fail "$shared lacks $key" "$repair" "$take_theirs"; done
}

# Git cannot merge archives, so a commit that was not pushed could block the next pull. The files are still in pki/.
discard_unpushed() {
  [ "$(git log -1 --format=%s HEAD --not --remotes)" != "$subject" ] || git reset -q --soft HEAD^
  git reset -q -- "$shared"
  rm -rf "$shared"
  ! is_shared || git checkout -q HEAD -- "$shared"
}

share() {
  [ -f "$folder/client-ca.crt" ] || fail "$folder/client-ca.crt not found" "check the name, or run: $0 load $name"
  files "$work/mine" | has_plain_names || fail "$folder has invalid file names" "rename or remove these files"
  discard_unpushed
  git pull -q --no-rebase --ff-only ||
    fail "git pull failed, so $folder is not shared" "update your branch, and try again: $0 share $name"
  ! is_shared || copy_committed
  protect_ca_keys
  if is_shared && [ -z "$force" ]; then
    read_theirs
    refuse_conflict
    refuse_lost_keys
  fi
  rm -rf "$committed/certificates"
  copy_certificates "$work/mine" "$committed/certificates"
  pack keys
  pack ca-keys
  rm -rf "$shared"
  mv "$committed" "$shared"

  local paths=("$shared" "$shared".{keys,ca-keys}.recipients)
  git add --force -- "${paths[@]}"
  git diff --cached --quiet -- "${paths[@]}" || git commit -q -m "$subject" -- "${paths[@]}"
  if ! git push -q; then
    discard_unpushed
    fail "git push failed, so $folder is not shared" "try again: $0 share $name"
  fi
  mark_shared "$folder" "$mine"
  echo "$folder is shared$note"
}

load() {
  umask 077
  is_shared || fail "$shared not found in Git" "check the name, and run git pull"
  [ -n "$force" ] || [ -z "$(git rev-list HEAD --not --remotes -- "$shared")" ] ||
    fail "$shared has commits that are not pushed" "to share them: $0 share $name"
  copy_committed
  read_theirs
  if [ "$mine" = "$theirs" ]; then
    mark_shared "$folder" "$mine"
    echo "$folder is up to date$note"
    return
  fi
  if [ -z "$force" ]; then
    refuse_conflict
    [ "$mine" = "$base" ] ||
      fail "$folder has changes that are not shared" "to share them: $0 share $name" "$take_theirs"
    refuse_older_files
  fi
  mark_shared "$work/theirs" "$theirs"
  if [ -e "$folder" ]; then
    mkdir -p pki/.old
    old=$(mktemp -d "pki/.old/$(date -u +%Y%m%dT%H%M%SZ).XXXXXX")
    mv "$folder" "$old"
    echo "moved the previous folder to $old/$name"
  fi
  mv "$work/theirs" "$folder"
  echo "loaded $folder$note"
}

note=""
read_mine
"$1"
