# Reads a list such as skips.txt, and then the output of `go test -v`. It fails if the list lacks the reason of a skip.
# If the variable uid is not 0, a test may also lack the rights of root.
# It prints one line for a package that has passed, and everything for any other.
NR == FNR {
	if (NF && $1 != "#") permitted[$0] = 1
	next
}
{ lines[++count] = $0 }
$1 == "===" { test = $3 }
$1 == "===" && $2 == "RUN" { reason[test] = "" }
$1 ~ /\.go:[0-9]+:$/ { reason[test] = substr($0, index($0, ": ") + 2) }
$1 == "---" && $2 == "SKIP:" && !is_permitted(reason[$3]) {
	skipped = skipped $3 " was skipped for a reason that this step does not permit: " reason[$3] "\n"
}
/^(ok|\?) +\t/ {
	count = 0
	print
}
/^FAIL\t/ { print_lines() }
END {
	print_lines()
	printf "%s", skipped
	exit (skipped != "")
}

function is_permitted(text, pattern) {
	for (pattern in permitted) if (text ~ pattern) return 1
	return uid > 0 && text ~ /root|this process may not|cannot mount|namespaces/
}

function print_lines(i) {
	for (i = 1; i <= count; i++) print lines[i]
	count = 0
}
