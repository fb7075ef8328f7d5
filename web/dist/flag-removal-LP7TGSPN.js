import{t as o}from"./chunk-OH7LKXKX.js";import"./chunk-3Q4CNGQ4.js";export{o as removeFlags};
