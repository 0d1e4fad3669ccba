#!/usr/bin/env bash
# Plants each bug of simulation/search/planted in a copy of HEAD, and fails unless the search finds them all, as in
# SEEDS=300 scripts/simulate-planted.sh. BUGS selects patches by a glob.
# A bug that random plans seldom reach has a plan beside its patch.
# No excuse applies, because a bug can look like a limit.
source "$(dirname "$0")/common.bash"

copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
git archive HEAD | tar -x -C "$copy"

build() { go build -C "$copy" -o simulate ./simulation/cmd/simulate; }
search() {
	"$copy/simulate" -seed "${SEED:-1}" -seeds "${SEEDS:-300}" ${WORKERS:+-workers "$WORKERS"} \
		-no-excuses -shrink 0 -reruns 0 "$@"
}

# A seed that fails anyway would seem to find every bug. TestSavedPlans checks the plans in the same way.
echo "The seeds must pass without a bug."
build
search

found=0 planted=0
for patch in "$PWD"/simulation/search/planted/${BUGS:-*}.patch; do
	name=$(basename "$patch" .patch)
	planted=$((planted + 1))
	if ! git -C "$copy" apply "$patch" 2>/dev/null; then
		echo "$name: the patch no longer applies"
		continue
	fi
	build
	git -C "$copy" apply --reverse "$patch"
	plan=${patch%.patch}.json
	[[ -f $plan ]] || plan=
	failure=$(search -dir "$copy/failures" ${plan:+-plan "$plan"} | grep -m 1 FAILED || true)
	[[ -z $failure ]] || found=$((found + 1))
	echo "$name: ${failure:-not found}"
done
echo "The search found $found of $planted bugs."
((found == planted))
