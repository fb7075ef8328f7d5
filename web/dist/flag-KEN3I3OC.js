import{Eb as o}from"./chunk-SWQNSG6V.js";import"./chunk-WNTHH6RR.js";export{o as Flag};
