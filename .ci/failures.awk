# Prints the first lines that each failed test wrote, and the beginning of each panic, data race and failed build. If no
# test has failed, it also prints the end of the output.
# It is given the output of a step twice: `go test -v` mixes the lines of parallel tests, and says
# only at the end which of them failed.
NR == FNR {
	if ($1 == "---" && $2 == "FAIL:") {
		failed[$3] = 1
		any = 1
	}
	total = NR
	next
}
$1 == "===" { test = $3; next }
$1 == "---" { test = $3 }
/^(ok|FAIL|PASS)/ { test = ""; report = 0 }
/^(panic:|fatal error:|WARNING: DATA RACE|goleak:|# [a-z]+\.[a-z]+\/)/ { report = 30 }
{
	is_verdict = /^FAIL\t|^[^ ]+ was skipped for /
	is_end = !any && FNR > total - 30
	# The test's own lines are counted apart, so that the log of an instance cannot crowd out the error.
	own = $1 ~ /\.go:[0-9]+:$/
	explains = report-- > 0 || (test in failed && shown[test, own]++ < 15)
}
is_verdict || is_end || explains { print substr($0, 1, 300) }
