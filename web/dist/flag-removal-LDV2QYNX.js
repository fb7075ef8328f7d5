import{t as o}from"./chunk-ASJDGHMF.js";import"./chunk-GZZG5S5O.js";export{o as removeFlags};
