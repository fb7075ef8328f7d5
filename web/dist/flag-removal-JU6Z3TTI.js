import{t as o}from"./chunk-A34NHHV3.js";import"./chunk-7QDJ7JL5.js";export{o as removeFlags};
