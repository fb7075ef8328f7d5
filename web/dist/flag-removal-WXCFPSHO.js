import{t as o}from"./chunk-37Q2P2MA.js";import"./chunk-YRFWRFPL.js";export{o as removeFlags};
