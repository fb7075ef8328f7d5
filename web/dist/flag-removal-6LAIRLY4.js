import{t as o}from"./chunk-IBHWRECS.js";import"./chunk-7H4AAMWN.js";export{o as removeFlags};
