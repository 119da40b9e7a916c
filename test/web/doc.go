// Package web tests the Python package under web servers and multiprocessing, the applications in examples/fastapi
// and examples/django, and the programs of examples/bank.
// WEB_PYTHON names a Python that has the package and the servers; clients/python/check.sh makes one and runs the tests.
package web
