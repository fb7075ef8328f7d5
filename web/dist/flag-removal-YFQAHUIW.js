import{t as o}from"./chunk-QAOHDU4M.js";import"./chunk-CXV7HACC.js";export{o as removeFlags};
