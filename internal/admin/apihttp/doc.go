// Package apihttp has what all routes of the API share: it admits a program, reads a request, limits how many are
// served at once, and writes an answer or a problem. Packages adminserver and flowserver have the routes.
package apihttp
